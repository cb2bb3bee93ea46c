//go:build integration

package member

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
)

func newEscrow(t *testing.T, dir string) []byte {
	ca, err := trust.OpenAuthority(dir, "default", time.Now())
	succeeds(t, err)
	key, err := recovery.NewKey()
	succeeds(t, err)
	e, err := recovery.NewEscrow(key, ca, dir, time.Now())
	succeeds(t, err)
	return e.Encode()
}

// A node that may otherwise only read, or only follow, can do its part for the backups and no more.
func TestNodeCannotSwapTheRecoveryKey(t *testing.T) {
	o := newOrganization(t, Config{NodesReadOnly: true})
	ctx := t.Context()
	apply(t, o.admin, decodeAll(t, "{kind: Server, name: mx, spec: {routingGroup: paris, fqdn: mx.example.test, hashedRecipients: true}}")...)
	folder := filepath.Dir(o.Files(trust.RoleAdmin, "ada").CA)
	for _, name := range []string{"paris-1", "mx"} {
		node := o.node(name)
		earlier := newEscrow(t, folder)
		present := newEscrow(t, folder)
		succeeds(t, node.PutEscrow(ctx, present))
		for what, stored := range map[string][]byte{"an earlier key": earlier, "a key of its own": newEscrow(t, t.TempDir()), "nothing": nil} {
			if node.PutEscrow(ctx, stored) == nil {
				t.Errorf("%s has stored %s", name, what)
			}
		}
		if got, err := node.Escrow(ctx); err != nil || !bytes.Equal(got, present) {
			t.Errorf("%s does not read the present escrow: %v", name, err)
		}
		succeeds(t, node.PutDeposit(ctx, name, []byte("sealed")))
		if node.PutDeposit(ctx, "berlin-1", []byte("sealed")) == nil || node.PutDeposit(ctx, name, make([]byte, maxDeposit+1)) == nil {
			t.Errorf("%s has deposited for another server, or too much", name)
		}
	}
}

// Anybody can encrypt to the recovery key, and recover would give the forged file to the other server's new host.
func TestNodeThatMayChangeObjectsCannotDepositForAnother(t *testing.T) {
	node := newOrganization(t, Config{}).node("paris-1")
	succeeds(t, node.PutDeposit(t.Context(), "paris-1", []byte("sealed")))
	if node.PutDeposit(t.Context(), "berlin-1", []byte("sealed")) == nil {
		t.Error("paris-1 has deposited for berlin-1")
	}
}
