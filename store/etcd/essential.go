package etcd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/essential"
)

// ProtectEssentialServers makes a deletion, a prune and an undo refuse to delete an [essential] Server. A restore is exempt,
// because it must work on a damaged cluster. issuerIn names the issuer of a trust record. Call it before the first change.
func (d *Directory) ProtectEssentialServers(issuerIn func(trustRecord []byte) string) {
	d.issuerIn = issuerIn
}

// essentialDeletions returns a problem for each essential Server that the plan deletes.
func (d *Directory) essentialDeletions(ctx context.Context, p *plan) (problems []directory.Problem, err error) {
	deletesServer := func(ch directory.Change) bool { return ch.After == nil && ch.Before.GetServer() != nil }
	if d.issuerIn == nil || !slices.ContainsFunc(p.changes, deletesServer) {
		return nil, nil
	}
	cluster, err := d.essentialFacts(ctx)
	if err != nil {
		return nil, err
	}
	// All servers share one timeout, so that a dead name server does not stall a large prune.
	ctx, cancel := context.WithTimeout(ctx, membersWithin)
	defer cancel()
	objs := slices.Collect(maps.Values(p.config))
	for _, ch := range p.changes {
		if !deletesServer(ch) {
			continue
		}
		name := ch.Key().Name
		if reasons := cluster.Reasons(name, essential.FindMember(ctx, cluster.Members, ch.Before, objs)); len(reasons) > 0 {
			problems = append(problems, directory.Problem{Kind: directory.KindServer, Name: name, Rule: fmt.Sprintf(
				"cannot be deleted. %s Then remove the host with 'postroadctl node remove %s'.", strings.Join(reasons, " "), name)})
		}
	}
	return problems, nil
}

func (d *Directory) essentialFacts(ctx context.Context) (c essential.Cluster, err error) {
	record, err := d.TrustRecord(ctx)
	if err != nil {
		return c, err
	}
	c.Issuer = d.issuerIn(record)
	ctx, cancel := d.line.within(ctx, d.requestTimeout)
	defer cancel()
	list, err := d.memberList(ctx)
	if err != nil {
		return c, classify(err)
	}
	for _, m := range list.Members {
		member := memberOf(m)
		if m.GetIsLearner() {
			member.Role = "learner"
		}
		c.Members = append(c.Members, member)
	}
	return c, nil
}
