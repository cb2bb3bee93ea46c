package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// requireSound compares a directory with one that is written from nothing: its objects are valid,
// and its guards are theirs.
func requireSound(t *testing.T, d *Directory) {
	t.Helper()
	origin, objs := backup(t, d)
	fresh := newDirectory(t)
	if _, _, err := fresh.Restore(t.Context(), origin, objs, 0, false); err != nil {
		t.Fatal(err)
	}
	requireSame(t, contents(t, d), contents(t, fresh))
}

// staff are people from..to in a group; with swapped, neighbours have each other's address.
func staff(from, to, swapped int) *directoryv1.ImportRequest {
	req := &directoryv1.ImportRequest{Source: "hr", Prune: true, MaxRemoval: 100}
	all := group("all").GetRecipient()
	for i := from; i < to; i++ {
		address := fmt.Sprintf("u%d@example.test", i^swapped)
		req.Entries = append(req.Entries, &directoryv1.ImportEntry{Id: fmt.Sprint(i), Recipient: mailbox("", "oslo-1", address).GetRecipient()})
		all.GetGroup().Members = append(all.GetGroup().Members, address)
	}
	req.Entries = append(req.Entries, &directoryv1.ImportEntry{Recipient: all})
	return req
}

func imported(t *testing.T, d *Directory, req *directoryv1.ImportRequest) directory.Imported {
	t.Helper()
	res, err := d.Import(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// failing lets one transaction write, and fails all after it.
type failing struct {
	clientv3.KV
	d    *Directory
	from int64
}

func (f failing) Txn(ctx context.Context) clientv3.Txn {
	if resp, err := f.Get(ctx, f.d.keys.Touched()); err == nil && resp.Header.Revision > f.from {
		ended, cancel := context.WithCancel(ctx)
		cancel()
		ctx = ended
	}
	return f.KV.Txn(ctx)
}

// An import that is cut off after each of its transactions takes no address from anybody who
// stays, and comes to its end.
func TestImportInSteps(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	apply(t, d, loadThreeSites(t)...)
	imported(t, d, staff(0, 60, 0))
	kv := d.client.KV
	cuts := 0
	for ; ; cuts++ {
		objs, revision, err := d.List(t.Context(), directory.KindRecipient)
		if err != nil || cuts > 100 {
			t.Fatalf("after %d cuts: %v", cuts, err)
		}
		owners := map[string]int{}
		for _, o := range objs {
			owners[directory.PrimaryKey(o.GetRecipient())]++
		}
		for i := 40; i < 60; i++ {
			if n := owners[fmt.Sprintf("u%d@example.test", i)]; n != 1 {
				t.Fatalf("after %d cuts u%d has %d owners", cuts, i, n)
			}
		}
		d.client.KV = failing{kv, d, revision}
		_, err = d.Import(t.Context(), staff(40, 100, 1))
		d.client.KV = kv
		if !errors.Is(err, context.Canceled) {
			break
		}
	}
	if res := imported(t, d, staff(40, 100, 1)); cuts < 10 || len(res.Changes) > 0 || res.Unchanged != 61 {
		t.Errorf("after %d cuts %d change, %d do not", cuts, len(res.Changes), res.Unchanged)
	}
	requireSound(t, d)
}

func TestImportThatWritesNothing(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, append(loadThreeSites(t), decodeAll(t, "{kind: DirectorySource, name: ad, spec: {urls: ['ldaps://dc.example.test'], bases: [dc=x]}}")...)...)
	imported(t, d, staff(0, 10, 0))
	before := contents(t, d)
	dry := staff(5, 20, 0)
	held := staff(5, 20, 0)
	taken := staff(5, 20, 0)
	dry.DryRun = true
	held.MaxRemoval = 0
	taken.Source = "ad"
	if len(imported(t, d, dry).Changes) != 16 || imported(t, d, held).Hold == nil {
		t.Error("a dry run must tell all, and a large removal wait")
	}
	_, err := d.Import(t.Context(), taken)
	requireIs(t, err, directory.ErrInvalid)
	_, err = d.ImportSource(t.Context(), staff(5, 20, 0))
	requireIs(t, err, directory.ErrNotFound)
	if err := undo(t.Context(), d, imported(t, d, staff(5, 20, 1)).Revision); err != nil {
		t.Fatal(err)
	}
	requireSame(t, contents(t, d), before)
}

const secondDomain = `{kind: RecipientPolicy, name: second, spec: {secondaryAddresses: ["@second.test"]}}`

// Whichever of a policy and a recipient is planned first and written last, the recipient gets
// its address.
func TestPolicyMissesNobody(t *testing.T) {
	both := []*directoryv1.Object{decodeAll(t, secondDomain)[0], mailbox("zoe", "oslo-1", "zoe@example.test")}
	for slow := range both {
		d := limitedDirectory(t, embed.DefaultMaxTxnOps)
		apply(t, d, loadThreeSites(t)...)
		imported(t, d, staff(0, 100, 0))
		first := true
		_, _, _, err := d.apply(t.Context(), request{want: both[slow : slow+1]}, false, &record{}, func(ctx context.Context, p *plan) (int64, error) {
			if first {
				first = false
				apply(t, d, both[1-slow])
			}
			return d.commit(ctx, p)
		})
		for _, name := range []string{"zoe", "u99", "all"} {
			if r := get(t, d, directory.KindRecipient, name).GetRecipient(); err != nil || !directory.HasAddress(r, name+"@second.test") {
				t.Errorf("%d: %s has %v (%v)", slow, name, r.GetAddresses(), err)
			}
		}
		requireSound(t, d)
	}
}

func TestPrune(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	apply(t, d, loadThreeSites(t)...)
	prune := func(label string, objs ...*directoryv1.Object) error {
		_, _, _, err := d.ApplyLabelled(t.Context(), objs, label, true, false)
		return err
	}
	stays := mailbox("stays", "oslo-1", "stays@example.test")
	other := mailbox("other", "oslo-1", "other@example.test")
	if err := errors.Join(prune("a", stays), prune("team=b", other)); err != nil {
		t.Fatal(err)
	}
	before := contents(t, d)
	file := append(decodeAll(t, "{kind: Server, name: new, spec: {routingGroup: oslo, fqdn: new.example.test}}"), stays, group("g", "m0"))
	for i := range 100 {
		file = append(file, mailbox(fmt.Sprint("m", i), "new", fmt.Sprintf("m%d@example.test", i)))
	}
	requireIs(t, prune("a", append(slices.Clone(file), other)...), directory.ErrInvalid)
	requireIs(t, prune("a"), directory.ErrInvalid)
	if err := prune("a", file...); err != nil {
		t.Fatal(err)
	}
	picky := mailbox("other", "oslo-1", "other@example.test")
	picky.GetRecipient().Restrictions = &directoryv1.RecipientRestrictions{AcceptFrom: []string{"m1"}}
	apply(t, d, picky)
	requireIs(t, prune("a", stays), directory.ErrInvalid)
	_, _, err := d.Delete(t.Context(), directory.KindRecipient, "m1", 0, false)
	requireIs(t, err, directory.ErrInvalid)
	apply(t, d, other)
	if err := prune("a", stays); err != nil {
		t.Fatal(err)
	}
	requireSame(t, contents(t, d), before)
}

func TestWhatEtcdRefusesIsNamed(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	apply(t, d, loadThreeSites(t)...)
	req := staff(0, 5, 0)
	e := req.Entries[2]
	e.Place = "line 3"
	e.Recipient.Restrictions = &directoryv1.RecipientRestrictions{}
	for i := range int(embed.DefaultMaxRequestBytes) / 200 {
		e.Recipient.Restrictions.RejectFrom = append(e.Recipient.Restrictions.RejectFrom, fmt.Sprintf("%060[1]d@%060[1]d.%060[1]d.%060[1]d.test", i))
	}
	res := imported(t, d, req)
	if len(res.Changes) != 5 || len(res.Notes) == 0 || res.Notes[0].Place != "line 3" || !res.Notes[0].Skipped || !strings.Contains(res.Notes[0].Reason, "--max-txn-ops") {
		t.Errorf("%d changes, notes %v", len(res.Changes), res.Notes)
	}
	if e.Problem != "" {
		t.Error("the request was changed")
	}
	requireSound(t, d)
	crowd := group("crowd", "u0")
	crowd.GetRecipient().Restrictions = e.Recipient.Restrictions
	huge := mailbox("huge", "oslo-1", "huge@example.test")
	huge.GetRecipient().Restrictions = e.Recipient.Restrictions
	for _, o := range []*directoryv1.Object{crowd, huge} {
		if err := applyError(t, d, group("g", "u0"), o); !strings.Contains(err.Error(), "the largest object is Recipient/"+o.Metadata.Name) {
			t.Error(err)
		}
	}
}
