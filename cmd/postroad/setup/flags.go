package setup

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/post"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// objects returns the configuration that the answers describe.
func (a Answers) objects(path string) ([]*directoryv1.Object, error) {
	text, err := a.organization(path)
	if err != nil {
		return nil, err
	}
	objs, err := document.DecodeYAML(bytes.NewReader(text), organizationFile)
	if err != nil {
		return nil, err
	}
	return a.withPlaceholder(objs)
}

// withPlaceholder gives a relay that awaits its provider a disabled connector, which makes mail wait.
// Without a connector, mail would go straight to the MX hosts.
func (a Answers) withPlaceholder(objs []*directoryv1.Object) ([]*directoryv1.Object, error) {
	if !a.AwaitsProvider() {
		return objs, nil
	}
	connector, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(
		`{kind: SMTPConnector, name: internet, spec: {routingGroup: %q, localBridgeheads: [%q], addressSpaces: ["SMTP:*"], disabled: true}}`,
		a.Group, a.Server)), "postroad init")
	return overlay(connector, objs), err
}

// overlay returns the objects of top, and those of base that top does not replace.
func overlay(base, top []*directoryv1.Object) []*directoryv1.Object {
	return append(slices.DeleteFunc(slices.Clone(base), func(o *directoryv1.Object) bool { return counterpart(top, o) != nil }), top...)
}

// counterpart returns the object of the same kind and name, or nil.
func counterpart(objs []*directoryv1.Object, of *directoryv1.Object) *directoryv1.Object {
	if i := slices.IndexFunc(objs, func(o *directoryv1.Object) bool { return directory.KeyOf(o) == directory.KeyOf(of) }); i >= 0 {
		return objs[i]
	}
	return nil
}

// changeable are the flags that a container follows after its first start. The others have gone into certificates and names.
func changeable(flag string) bool {
	return slices.Contains([]string{"smart-host", "relay-networks", "acme-agree-to-terms", "acme-url"}, flag)
}

// takeFlags returns the earlier answers with the changeable flags of a, and reports the other changes.
// A container is restarted if it refuses its flags, and would then take no mail at all.
func (f *founder) takeFlags(a, earlier Answers) Answers {
	given := a.questions()
	next := earlier.questions()
	for i, q := range next {
		if *given[i].value == "" {
			continue
		}
		before := *q.value
		err := q.take(*given[i].value)
		if err == nil && *q.value != before && !changeable(q.flag) {
			err = fmt.Errorf("it is %s, but the first start has set this host up with %q", *q.value, before)
			*q.value = before
		}
		f.noteUnapplied("--"+q.flag, err, "Correct the flag or its variable, or leave it out. Only a new volume starts a new organisation.")
	}
	if a.ChannelURLFile != "" {
		f.noteUnapplied("--channel-url-file", f.copyChannelURL(a.ChannelURLFile), "Correct the file, and restart the container.")
	}
	return earlier
}

// copyChannelURL follows a mounted secret that has been replaced.
func (f *founder) copyChannelURL(file string) error {
	url, err := post.ReadURL(file)
	if err != nil {
		return err
	}
	return f.write(channelFile, []byte(url.String()+"\n"))
}

// applyFlags changes the objects that the changed flags describe. It takes back nobody's change, and leaves the objects of the file alone.
func (f *follower) applyFlags(ctx context.Context, d store) error {
	before, err := f.progress.Init.objects(f.host.etc(organizationFile))
	if err != nil {
		return err
	}
	after, err := f.answers.objects(f.host.etc(organizationFile))
	if err != nil {
		return err
	}
	var want []*directoryv1.Object
	for _, o := range after {
		was := counterpart(before, o)
		if was == nil || proto.Equal(was, o) {
			continue
		}
		if counterpart(f.fileObjects(), o) != nil {
			return fmt.Errorf("%s comes from %s, so the flags do not change it", directory.KeyOf(o), f.host.File)
		}
		if stored, err := find(ctx, d, o); err != nil {
			return err
		} else if isMounted(stored) && f.host.follows() {
			continue
		}
		if !isStored(ctx, d, was) && !isStored(ctx, d, o) {
			return fmt.Errorf("%s has been changed since, and the new flags would undo that", directory.KeyOf(o))
		}
		want = append(want, o)
	}
	if len(want) > 0 {
		_, _, _, err = d.Apply(ctx, want, false)
	}
	return err
}

func isStored(ctx context.Context, d store, o *directoryv1.Object) bool {
	changes, _, _, err := d.Apply(ctx, []*directoryv1.Object{o}, true)
	return err == nil && changes[0].Action == directoryv1.Action_ACTION_UNCHANGED
}
