package setup

import (
	"context"
	"slices"
	"time"

	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
)

// findLostAdmins names the administrators whose contexts were on the lost hosts, and are still valid.
func (r *rescue) findLostAdmins() (names []string) {
	replacesHost := r.fresh || r.interrupted && !r.progress.Done
	for _, c := range r.backup.HostContexts(r.visitor.Record()) {
		if slices.Contains(r.lost, c.Server) || replacesHost && c.Server == r.server {
			names = append(names, c.Admin)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// adminWithdrawals cover the certificates from before this run. They go by name, because the lost host may have
// renewed its context with a key that no backup knows.
func (r *rescue) adminWithdrawals() (all []trust.Withdrawal) {
	before := trust.IssuedAt(r.visitor.Chain()[0]).Add(-time.Second).UTC()
	for _, name := range r.lostAdmins {
		all = append(all, trust.Withdrawal{Role: trust.RoleAdmin, Name: name, At: before, By: r.Admin, Reason: "the host with this context was lost"})
	}
	return all
}

// noteContext puts this host's context into later backups, so that its certificate is listed, and is withdrawn if the host is lost.
func (r *rescue) noteContext(ctx context.Context, s recovery.Store) error {
	own := r.ownContext()
	stored, err := s.Escrow(ctx)
	if err != nil || stored == nil || own == nil {
		return err
	}
	ca, err := r.backup.Authority()
	if err != nil {
		return err
	}
	e, err := recovery.ParseEscrow(stored, r.visitor.Roots())
	if err != nil || e.Root() != r.backup.Escrow.Root() {
		r.say("The backups do not list the context %s until you run 'postroadctl recovery update' with the newest CA.", own.Name)
		return nil
	}
	if e, err = e.Update(ca, r.caFolder, time.Now()); err != nil {
		return err
	}
	if e, err = withContext(e, ca, r.server, *own); err != nil {
		return err
	}
	if err := s.PutEscrow(ctx, e.Encode()); err != nil {
		return err
	}
	return e.Save(r.caFolder)
}
