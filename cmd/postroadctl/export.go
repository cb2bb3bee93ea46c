package main

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

func exportCommand(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "export",
		Short: "Export the configuration, for example to git",
		Long: `Print the configuration as YAML, or with -o json as JSON, sorted by kind and name. Applying the
output changes nothing, and the same configuration always gives the same bytes.

The export leaves out secrets and everything that Postroad writes by itself: password hashes,
DKIM keys, SRS secrets, imported recipients, GUIDs, revisions and labels. It is therefore not a
backup; see 'postroadctl directory backup'.`,
		Example: "  postroadctl export > config/postroad.yaml",
		Args:    needs(),
		RunE: c.runLong(func(ctx context.Context, _ []string) error {
			stored, err := c.currentObjects(ctx)
			if err != nil {
				return err
			}
			exported := directory.Export(stored)
			if err := vocabulary.Postroadctl().Reads(exported, "the export would be incomplete"); err != nil {
				return err
			}
			if c.format == "json" {
				return document.EncodeJSON(c.out, exported)
			}
			return document.EncodeYAML(c.out, exported)
		}),
	}
}

// currentObjects returns all objects. It refuses an answer that may be stale or incomplete,
// because a file that lacks an object deletes it with --prune.
func (c *connection) currentObjects(ctx context.Context) ([]*directoryv1.Object, error) {
	resp, err := client.Get(ctx, c.timeout, c.conn, &directoryv1.GetRequest{})
	switch objs := resp.GetObjects(); {
	case err != nil:
		return nil, err
	case resp.GetFromCatalog():
		return nil, &failure{errors.New("etcd does not answer, and the node's copy of the configuration may be out of date; " +
			"try again later, or look at that copy with 'postroadctl get -o yaml'"), exitUnavailable}
	case slices.ContainsFunc(objs, directory.IsHashed):
		return nil, errors.New("this node knows only hashes of the recipients; connect to a node inside the perimeter")
	case slices.ContainsFunc(objs, func(o *directoryv1.Object) bool { return directory.KindOf(o) == "" }):
		return nil, errors.New("the configuration has a kind of object that this postroadctl does not know; use the version of the nodes")
	}
	return resp.GetObjects(), nil
}

// unlisted returns the objects that `diff --complete` reports: the cluster has them, the files
// lack them, and no change already deletes them.
func (c *connection) unlisted(ctx context.Context, files []*directoryv1.Object, changes []*directoryv1.Change) ([]string, error) {
	stored, err := c.currentObjects(ctx)
	if err != nil {
		return nil, err
	}
	known := slices.Clone(files)
	for _, ch := range changes {
		if ch.GetAction() == directoryv1.Action_ACTION_DELETED {
			known = append(known, ch.GetBefore())
		}
	}
	var names []string
	for _, key := range directory.Unlisted(stored, known) {
		names = append(names, key.String())
	}
	return names, nil
}

// compare stands in for the dry run of `diff` if the user's role may only read. Nodes refuse such a
// dry run, since it would tell whether a guessed password is right.
func (c *connection) compare(ctx context.Context, files []*directoryv1.Object, l labelling) (*directoryv1.ApplyResponse, error) {
	stored, err := c.currentObjects(ctx)
	if err != nil {
		return nil, err
	}
	changes, err := directory.Compare(stored, files, l.label, l.prune)
	if err != nil {
		return nil, &failure{err, exitUsage}
	}
	resp := &directoryv1.ApplyResponse{}
	for _, ch := range changes {
		resp.Changes = append(resp.Changes, &directoryv1.Change{Action: ch.Action, Before: ch.Before, After: ch.After})
	}
	req := review.Request{Stored: review.InMemory(stored), Changes: changes}
	if reviewed, err := client.Review(ctx, c.timeout, c.conn, req.Message()); err == nil {
		resp.Warnings = reviewed.GetWarnings()
	} else { // This review says itself what it cannot know without a node.
		resp.Warnings = review.Of(ctx, req).Texts()
	}
	if slices.ContainsFunc(files, func(o *directoryv1.Object) bool { return directory.HasPassword(o) || directory.HasSecrets(o) }) {
		resp.Warnings = append(resp.Warnings, "the secrets in the files were not compared, because that needs the role admin")
	}
	return resp, nil
}
