package judge

import (
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
)

// One node must not be able to shut everybody out with the signature for a repair or a restore.
func TestWithdrawalsOfRepairAndRestore(t *testing.T) {
	ada := trusttest.New(t, "example").Identity(trust.RoleAdmin, "ada")
	signer, root := ada.Chain()[0], ada.Roots()[0]
	earlierRoot := trusttest.New(t, "example").Identity(trust.RoleAdmin, "ada").Roots()[0]
	now := time.Now().UTC()
	later := now.Add(time.Hour)
	type list = []trust.Withdrawal
	admin := func(name string, at time.Time) list { return list{{Role: trust.RoleAdmin, Name: name, At: at}} }
	for name, c := range map[string]struct{ offered, want list }{
		"the signer's root":         {list{{Key: trust.KeyOf(root)}}, nil},
		"the signer's key":          {list{{Key: trust.KeyOf(signer)}}, nil},
		"the signer":                {admin("ada", now), nil},
		"the signer, in future":     {admin("ada", later), nil},
		"the signer's earlier keys": {admin("ada", now.AddDate(0, 0, -7)), admin("ada", now.AddDate(0, 0, -7))},
		"an earlier root":           {list{{Key: trust.KeyOf(earlierRoot)}}, list{{Key: trust.KeyOf(earlierRoot)}}},
		"another person":            {admin("eve", now), admin("eve", now)},
		"another person, in future": {admin("eve", later), admin("eve", now)},
	} {
		asks := Case{Permit: &trust.Permit{By: ada.Name, Digest: []byte{1}}, Signer: signer, Roots: append(ada.Roots(), earlierRoot), Now: now}
		offered := trust.Record{Withdrawn: c.offered}
		check := func(call string, backedUp trust.Record, want list) {
			if got := AskedTrust(asks, offered, backedUp).Withdrawn; !slices.Equal(got, want) {
				t.Errorf("%s, in %s: got %v, want %v", name, call, got, want)
			}
		}
		asks.Request = &trustv1.AddRequest{}
		check("a repair", trust.Record{}, c.want)
		asks.Request = &directoryv1.RestoreRequest{}
		check("a restore", trust.Record{}, c.want)
		check("a restore whose backup has it", offered, c.offered)
		asks.Permit.Digest = nil
		check("a restore whose request is not signed", offered, c.want)
	}
}
