package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Recovery has the flags of `postroad recover`.
type Recovery struct {
	KeyFile, Backup, As, Address, Admin string
	BackupOnly, DryRun, Yes, Force      bool
}

// rescue is one run of [Recover].
type rescue struct {
	*Host
	Recovery
	findings
	progress progress

	backup *recovery.Backup
	// visitor is an administrator who exists only in memory, so that a dry run writes nothing. Its
	// trust record gathers what the backup and the survivors know.
	visitor *trust.Identity
	// origin and objects are the newest configuration that was found, and config is made of them.
	origin  *directoryv1.BackupOrigin
	objects []*directoryv1.Object
	config  *directory.Configuration
	// endpoints are the URLs at which etcd may answer.
	endpoints []string
	// dialer is nil until the host's Server is known.
	dialer *node.CommandDialer
	// isOwn remembers which names lead to this host, because a lookup may take long.
	isOwn map[string]bool
	// refusing are the Servers whose host has refused the direct connection, so that no firewall drops it.
	refusing []string
}

// Recover finds out what the organisation has lost, says what it will do, and does it. A second run
// looks again, and so does only what is left.
func Recover(ctx context.Context, h *Host, options Recovery) error {
	r := &rescue{Host: h, Recovery: options, isOwn: map[string]bool{}}
	release, err := r.openForRecovery()
	if err != nil {
		return err
	}
	defer release()
	if err := r.prepare(ctx); err != nil {
		return err
	}
	if err := r.examine(ctx); err != nil {
		return err
	}
	h.say("%s", r.report())
	steps, err := r.plan(r.Force)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	if len(steps) == 0 {
		h.say("There is nothing to recover on this host.")
	} else {
		h.say("The command will:")
		for _, s := range steps {
			h.say("- %s", r.describe(s))
		}
		if agreed, err := newPrompter(h).confirm(ctx, options); !agreed {
			return err
		}
	}
	nothingToDo := len(steps) == 0 && !h.Foreground
	staysWithoutNode := r.fresh && !slices.Contains(steps, foundEtcd)
	if r.DryRun || nothingToDo || staysWithoutNode {
		if err := r.writeDeposit(steps); err != nil { // a dry run that comes here has no steps
			return err
		}
		r.adviseNext(steps)
		return nil
	}
	return launch(ctx, h, func(ctx context.Context, l launcher) error { return r.carryOut(ctx, l, steps) })
}

// openForRecovery is open for a command that may also run beside the one that runs a container's services.
func (r *rescue) openForRecovery() (release func(), err error) {
	r.locate()
	setUp := Made(r.etc())
	r.beside = !r.Foreground && (r.DryRun || setUp && !exists("/run/systemd/system"))
	release, err = r.open()
	if !errors.Is(err, errLocked) || !r.Foreground {
		return release, err
	}
	if p, _ := r.readProgress(); !p.Done || p.Recovering { // the other command is still at its own work
		return nil, err
	}
	r.say("Another command runs the services of this host, so this one works beside it.")
	r.Foreground = false
	r.beside = true
	return r.open()
}

// prepare checks the flags and the host, and opens the backup.
func (r *rescue) prepare(ctx context.Context) (err error) {
	if slices.ContainsFunc([]string{r.KeyFile, r.Backup, r.As, r.Address, r.Admin}, recovery.LooksLikeKey) {
		return ErrKeyAsArgument
	}
	if r.progress, err = r.readProgress(); err != nil {
		return fmt.Errorf("%w. 'postroad recover' works on a new host, and on one that 'postroad init' or 'postroad join' has set up", err)
	}
	r.fresh = r.progress.Server == ""
	r.interrupted = r.progress.Recovering
	r.server = r.progress.Server
	r.useOwnName(r.progress)
	if r.Admin, err = plainName(cmp.Or(r.Admin, os.Getenv("SUDO_USER"), "admin")); err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	if r.Address != "" {
		if r.Address, err = checkAddress(r.Address); err != nil {
			return fmt.Errorf("--address: %w", err)
		}
	}
	otherServer := r.As != "" && r.As != r.server
	otherAddress := r.Address != "" && !r.interrupted && r.Address != r.progress.Address
	changesPlace := otherServer || otherAddress
	if !r.fresh && changesPlace {
		return fmt.Errorf("this host is already the server %s; --as and --address are for a new host", r.server)
	}
	r.Address = cmp.Or(r.Address, r.progress.Address)
	var own *trust.Identity
	if !r.fresh {
		// An interrupted run may not have written the certificate yet.
		if own, err = r.nodeIdentity(); err != nil && !r.interrupted {
			return err
		}
		if err := cmp.Or(r.checkWithdrawn(), r.findEndpoints()); err != nil {
			return err
		}
	}
	if err := r.openBackup(ctx, own); err != nil {
		return err
	}
	return cmp.Or(r.makeVisitor(own), checkContexts())
}

// makeVisitor signs a short-lived administrator with the authority in the backup.
func (r *rescue) makeVisitor(own *trust.Identity) error {
	ca, err := r.backup.Authority()
	if err != nil {
		return err
	}
	if own != nil && !slices.ContainsFunc(own.Roots(), sameKey(ca.Certificate())) {
		return errors.New("the backup holds a certificate authority that this host does not trust: " +
			"it is of another organisation, or older than the last 'postroadctl ca replace'; name a newer backup with --backup")
	}
	if r.visitor, err = r.signInMemory(trust.RoleAdmin, r.Admin); err != nil {
		return err
	}
	record := r.backup.Record
	if own != nil {
		record, _ = record.Merge(own.Record())
	}
	_, err = r.visitor.Learn(record)
	return err
}
