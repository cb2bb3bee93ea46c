package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/essential"
	"github.com/postroad/postroad/store/directory/layout"
)

// settleWithin is how long etcd may refuse a removal because a member has only just connected.
const settleWithin = 20 * time.Second

func nodeRemove(c *cli) *cobra.Command {
	r := &removal{cli: c}
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a host from the organisation permanently",
		Long: `Remove a host from the organisation permanently. The command drains the node, which hands its waiting
and failed mail to a node of its routing group that stays. Frozen and held mail stays so there.
Without such a node, it must deliver the waiting mail itself. The command waits until the queues are
empty and the second copies that the node keeps have moved, and asks before it gives up failed mail
that no other node has taken. Until then, 'node undrain' calls the removal off. The
command then stops the virtual servers, hands the host's history over, removes the host's etcd member,
withdraws every certificate of the host, and deletes the Server with its own virtual servers. If the
command is interrupted or --timeout passes, run it again.

The history consists of the daily tables of 'top' and the records of 'directory log'. It goes to the
node that the command is connected to, or to another internal node if that one is in the perimeter.
If the handover fails, the command warns and goes on. The host's tracking events are always lost.

Mail for Unix users, mail that has crashed the node, and webhook events are not handed over, so the
command waits for them.

Use --lost for a host that is gone or has never joined. Other servers then send the mail of which
they keep second copies. Any other mail on that host is lost, and so is its history.

The command refuses a server that has mailboxes, the issuer of certificates, the host of the only
etcd member, and the node that it is connected to.

The exit code is 4 if the removal is refused, 5 if the node does not answer, and 6 if mail is
left after --timeout.`,
		Example: "  postroadctl node remove oslo-2 --dry-run\n  postroadctl node remove oslo-2 --timeout 30m\n  postroadctl node remove oslo-2 --lost --yes",
		Args:    needs("NODE"),
		RunE:    c.runLong(func(ctx context.Context, args []string) error { return r.remove(ctx, args[0]) }),
	}
	r.editing.flags(cmd)
	r.forceFlag(cmd)
	cmd.Flags().BoolVar(&r.lost, "lost", false, "the host is gone or has never joined, so do not wait for its mail")
	cmd.Flags().BoolVar(&r.yes, "yes", false, "do not ask before mail is given up: with --lost, or if no other node takes the failed mail")
	cmd.Flags().StringVar(&r.memberName, "member", "", "name of the host's etcd member, if it has neither the name nor the address of the Server")
	return cmd
}

// removal is one run of `node remove`. The Server is deleted last, so every step can be repeated.
type removal struct {
	*cli
	editing
	lost, yes  bool
	memberName string

	name    string
	answers bool                // the node has answered
	isNew   bool                // the host has never joined
	member  *directoryv1.Member // nil: the host has none
	copies  int64               // of its mail, on other servers
	w       io.Writer
	// warnings are those of the whole removal, from before its first step.
	warnings []string
	// cannotInherit says that the node to which the command is connected does not know the handover.
	cannotInherit bool
}

func (r *removal) remove(ctx context.Context, typed string) error {
	r.w = r.prose(r.out)
	l, err := r.readLayout(ctx, true)
	if err != nil {
		return err
	}
	server, err := l.Find(directory.KindServer, typed)
	if err != nil {
		return unplanned(err)
	}
	r.name = server.GetMetadata().GetName()
	if err := r.inspect(ctx, l, server); err != nil {
		return err
	}
	e, err := l.RemoveServer(r.name)
	if err != nil {
		return &failure{err, exitConflict}
	}
	effects, err := r.preview(ctx, l.After(e))
	if err != nil {
		return err
	}
	// The later steps each have a part of the removal's effect, and nothing can undo the last ones.
	if planned, err := client.Edit(ctx, questionWithin, r.conn, e, "", true); err == nil { // deleteServer reports a refusal
		r.warnings = planned.GetWarnings()
		r.warn(r.warnings)
	}
	if !r.dryRun {
		if err := r.empty(ctx, server); err != nil {
			return err
		}
	}
	history, err := r.handOverHistory(ctx)
	if err != nil {
		return err
	}
	if err := r.removeMember(ctx); err != nil {
		return err
	}
	withdrawn, err := pastElection(ctx, r.withdraw)
	if err != nil {
		return err
	}
	deleted, err := pastElection(ctx, r.deleteServer)
	if err != nil || !r.structured() {
		return err
	}
	return r.value(r.out, map[string]member{"apply": {deleted}, "effects": {effects}, "member": {r.member}, "certificates": {withdrawn}, "history": {history}})
}

// inspect finds the host's member, and refuses a host that the organisation cannot do without.
func (r *removal) inspect(ctx context.Context, l layout.Layout, server *directory.Object) error {
	ctx, cancel := context.WithTimeout(ctx, 3*questionWithin)
	defer cancel()
	asked, err := nodev1.NewNodeServiceClient(r.conn).Status(ctx, &nodev1.StatusRequest{})
	if err != nil {
		return err
	}
	nodes, err := nodev1.NewNodeServiceClient(r.conn).Nodes(ctx, &nodev1.NodesRequest{})
	if err != nil {
		return err
	}
	mailboxes, err := client.SomeMailboxes(ctx, r.conn, r.name)
	if err != nil {
		return err
	}
	// Missing rights must show before the first step. Other refusals count the member, which goes first.
	if _, err := trustv1.NewTrustServiceClient(r.conn).Add(ctx, r.withdrawal(true)); status.Code(err) == codes.PermissionDenied {
		return err
	}
	if err := r.findMember(ctx, l, server, nodes.GetEtcd()); err != nil {
		return err
	}
	r.answers = verify.Named(nodes.GetNodes(), r.name) != nil
	for _, keeper := range nodes.GetNodes() {
		r.copies += verify.KeptFor(keeper, r.name).GetCopies()
	}
	var reasons []string
	refuse := func(applies bool, format string, args ...any) {
		if applies {
			reasons = append(reasons, "\n  "+fmt.Sprintf(format, args...))
		}
	}
	refuse(len(mailboxes) > 0, "It has mailboxes, such as %s. Give them another mailbox.homeServer, and copy their mail there.", strings.Join(mailboxes, ", "))
	cluster := essential.Cluster{Issuer: asked.GetRenewal().GetIssuer(), Members: nodes.GetEtcd()}
	for _, reason := range cluster.Reasons(r.name, r.member) {
		refuse(true, "%s", reason)
	}
	refuse(asked.GetName() == r.name,
		"It is the node that this command is connected to. Run the command on another host, or name another node with --endpoint.")
	refuse(r.lost && r.answers, "It answers, so it is not lost. Leave out --lost. If it is compromised, first shut it out with 'postroadctl ca withdraw'.")
	if len(reasons) > 0 {
		return &failure{fmt.Errorf("%s cannot be removed:%s", r.name, strings.Join(reasons, "")), exitConflict}
	}
	if r.isNew = verify.NewHost(nodes.GetNewHosts(), r.name) != nil; r.isNew && !r.lost {
		return &failure{fmt.Errorf("%s has never joined; use --lost to remove it", r.name), exitUnavailable}
	}
	if !r.answers && !r.lost && server.GetServer().GetDrainNote().GetReason() != directory.ReasonEmptied {
		return &failure{fmt.Errorf("%s does not answer (%s), and may hold mail; start it, or use --lost if it is gone or has never joined",
			r.name, nodes.GetMissing()[r.name]), exitUnavailable}
	}
	r.checkHandover(ctx, asked.GetName())
	return nil
}

// findMember prefers the member that --member names.
func (r *removal) findMember(ctx context.Context, l layout.Layout, server *directory.Object, members []*directoryv1.Member) error {
	if r.memberName != "" {
		if r.member = essential.MemberOf(members, r.memberName, nil); r.member == nil {
			return &failure{fmt.Errorf("--member %s: etcd has no such member; 'postroadctl node list' shows the members", r.memberName), exitNotFound}
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, questionWithin/2)
	defer cancel()
	r.member = essential.FindMember(ctx, members, server, l)
	return nil
}

// drainHard drains the node, or with dryRun only asks what that would do.
func (r *removal) drainHard(ctx context.Context, reason string, dryRun bool) (*topologyv1.DrainResponse, error) {
	return pastElection(ctx, func(ctx context.Context) (*topologyv1.DrainResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, questionWithin)
		defer cancel()
		return topologyv1.NewTopologyServiceClient(r.conn).Drain(ctx, &topologyv1.DrainRequest{
			Kind: directory.KindServer, Name: r.name, Mode: "hard", By: operator(), Reason: reason, DryRun: dryRun,
		})
	})
}

// preview shows the routes without the server, which are those of a hard drain. The dry run of the
// drain shows missing rights, but not what the server carried before it died or was drained.
func (r *removal) preview(ctx context.Context, after layout.Layout) (*topologyv1.WhatIfResponse, error) {
	if _, err := r.drainHard(ctx, "", true); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*questionWithin)
	defer cancel()
	m, err := topologyv1.NewTopologyServiceClient(r.conn).WhatIf(ctx, &topologyv1.WhatIfRequest{Drains: []*topologyv1.NewDrain{{Name: r.name}}})
	if err != nil && r.force {
		r.warn([]string{fmt.Sprintf("the effect on routes is not known: %v", failed(err))})
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("nothing was changed, because the effect on routes is not known; --force makes the change anyway: %w", failed(err))
	}
	return m, cmp.Or(r.printEffects(r.w, m), r.keepsRoutes(m, after))
}

func (r *removal) removeMember(ctx context.Context) error {
	if r.member == nil {
		return nil
	}
	left := 0
	err := retry(ctx, settleWithin, func(ctx context.Context) error {
		if r.dryRun {
			return nil
		}
		m, err := directoryv1.NewDirectoryServiceClient(r.conn).RemoveMember(ctx, &directoryv1.RemoveMemberRequest{Member: r.member.GetId()})
		left = int(m.GetMembers())
		if status.Code(err) == codes.NotFound {
			return nil // the member itself took an earlier request, and stopped before it answered
		}
		return memberKept(err)
	})
	if err != nil {
		return err
	}
	if left == 2 {
		r.warn([]string{"etcd is left with two members, which is no safer than one; add a third with 'postroadctl node add NAME --etcd'"})
	}
	return printText(r.w, fmt.Sprintf("etcd member %s removed%s\n", cmp.Or(r.member.GetName(), r.member.GetId()), view.DryRunMark(r.dryRun)))
}

// withdrawal covers the whole host: its node and its member, by name and by their known keys.
func (r *removal) withdrawal(dryRun bool) *trustv1.AddRequest {
	return &trustv1.AddRequest{DryRun: dryRun,
		Withdrawals: []*trustv1.Withdrawal{{Role: string(trust.RoleServer), Name: r.name, Reason: cmp.Or(r.reason, "node remove")}}}
}

func (r *removal) withdraw(ctx context.Context) (*trustv1.AddResponse, error) {
	if r.dryRun {
		// The node would count the etcd member that a real run has removed by now.
		return nil, printText(r.w, fmt.Sprintf("certificates of %s withdrawn%s\n", r.name, view.DryRunMark(true)))
	}
	ctx, cancel := context.WithTimeout(ctx, 2*questionWithin)
	defer cancel()
	m, err := trustv1.NewTrustServiceClient(r.conn).Add(ctx, r.withdrawal(false))
	if err != nil {
		return nil, err
	}
	for _, n := range sortedKeys(m.GetMissing()) {
		if n != r.name {
			r.warn([]string{fmt.Sprintf("%s has not confirmed the withdrawal: %s", n, m.GetMissing()[n])})
		}
	}
	return m, printText(r.w, fmt.Sprintf("certificates of %s withdrawn\n", r.name))
}

// deleteServer plans anew, because the drain has changed the Server and may have taken hours.
func (r *removal) deleteServer(ctx context.Context) (*directoryv1.ApplyResponse, error) {
	l, err := r.readLayout(ctx, true)
	if err != nil {
		return nil, err
	}
	e, err := l.RemoveServer(r.name)
	if err != nil {
		return nil, unplanned(err)
	}
	m, err := client.Edit(ctx, questionWithin, r.conn, e, cmp.Or(r.reason, "node remove"), r.dryRun)
	m.Warnings = r.warnings
	if err := cmp.Or(refused(err), printText(r.w, view.ObjectChanges(m.GetChanges(), view.DryRunMark(r.dryRun)))); err != nil {
		return nil, err
	}
	if r.lost && r.copies > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("Other servers take over %s from their second copies.", syntax.Count(r.copies, "message")))
	}
	if !r.lost && !container.Stewarded() {
		e.Notes = append(e.Notes,
			fmt.Sprintf("On the host, run 'systemctl disable --now postroad postroad-etcd', or remove its container. "+
				"Remove %s from your MX and SPF records.", r.name))
	}
	r.note(e.Notes)
	return m, nil
}

// pastElection repeats a step while etcd is briefly unavailable. That happens when its leader is
// removed, and when its members restart after `ca issuer`.
func pastElection[T any](ctx context.Context, step func(context.Context) (T, error)) (result T, err error) {
	deadline := time.Now().Add(settleWithin)
	unavailable := func(err error) bool {
		f, _ := errors.AsType[*failure](failed(err))
		return f != nil && f.code == exitUnavailable && time.Now().Before(deadline)
	}
	err = pace.Retry(ctx, sampled, unavailable, func(ctx context.Context) (err error) {
		result, err = step(ctx)
		return err
	})
	return result, err
}

// retry repeats a call that may fail for a moment. It gives up at once if rights are missing.
func retry(ctx context.Context, within time.Duration, call func(context.Context) error) error {
	deadline := time.Now().Add(within)
	temporary := func(err error) bool { return status.Code(err) != codes.PermissionDenied && time.Now().Before(deadline) }
	err := pace.Retry(ctx, sampled/4, temporary, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, questionWithin)
		defer cancel()
		return call(ctx)
	})
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted; run the command again to finish")
	}
	return err
}
