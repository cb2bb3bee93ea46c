package etcd

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd/protocol"
)

func TestApplyAndReadBack(t *testing.T) {
	d := newDirectory(t)
	objs := loadThreeSites(t)
	dry, _, _, err := d.Apply(t.Context(), objs, true)
	if err != nil {
		t.Fatal(err)
	}
	if stored, _, err := d.List(t.Context(), ""); err != nil || len(stored) != 0 {
		t.Fatalf("the dry run stored %d objects (%v)", len(stored), err)
	}
	changes := apply(t, d, objs...)
	for i, ch := range changes {
		if ch.Action != directoryv1.Action_ACTION_CREATED || dry[i].Action != ch.Action {
			t.Errorf("%s: %v, in the dry run %v, want created", directory.KeyOf(objs[i]), ch.Action, dry[i].Action)
		}
		if ch.After.Metadata.Guid == "" || ch.After.Metadata.Revision == 0 {
			t.Errorf("%s: got no GUID or revision: %v", directory.KeyOf(objs[i]), ch.After.Metadata)
		}
		if stored := get(t, d, directory.KindOf(objs[i]), objs[i].Metadata.Name); !proto.Equal(stored, ch.After) {
			t.Errorf("%s: stored %v, reported %v", directory.KeyOf(objs[i]), stored, ch.After)
		}
	}
	for i, ch := range apply(t, d, objs...) {
		if ch.Action != directoryv1.Action_ACTION_UNCHANGED {
			t.Errorf("%s: %v the second time", directory.KeyOf(objs[i]), ch.Action)
		}
	}
	all, revision, err := d.List(t.Context(), "")
	if err != nil || len(all) != len(objs) {
		t.Fatalf("list: %d objects, %v", len(all), err)
	}
	if c, err := directory.NewConfiguration(revision, all); err != nil || len(c.Servers()) != 5 {
		t.Errorf("configuration: %v", err)
	}
	if err := directory.Invalid(directory.Validate(all)); err != nil {
		t.Errorf("what is stored is not valid: %v", err)
	}
}

func TestPasswordNeverStored(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	stored := get(t, d, directory.KindAccount, "alice").GetAccount()
	if stored.GetPassword() != "" || strings.Contains(stored.String(), "demo-password") {
		t.Fatal("the password is stored")
	}
	if !directory.VerifyPassword(stored.GetKeys(), "demo-password") || directory.VerifyPassword(stored.GetKeys(), "demo-passwore") ||
		directory.VerifyPassword(nil, "demo-password") || directory.VerifyPassword(nil, "") {
		t.Error("the keys do not tell right passwords from wrong ones")
	}
	account := get(t, d, directory.KindAccount, "alice")
	account.GetAccount().Password = "another one"
	account.GetAccount().Keys = nil
	apply(t, d, account)
	if k := get(t, d, directory.KindAccount, "alice").GetAccount().GetKeys(); !directory.VerifyPassword(k, "another one") || directory.VerifyPassword(k, "demo-password") {
		t.Error("the password was not replaced")
	}
	// An account written without any secret keeps the one it has.
	account = get(t, d, directory.KindAccount, "alice")
	account.GetAccount().Keys, account.GetAccount().SendAs = nil, nil
	apply(t, d, account)
	if k := get(t, d, directory.KindAccount, "alice").GetAccount().GetKeys(); !directory.VerifyPassword(k, "another one") {
		t.Error("the password was lost")
	}
}

func TestCompareAndSwap(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	first := get(t, d, directory.KindServer, "oslo-1")
	second := get(t, d, directory.KindServer, "oslo-1")
	first.GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_SOFT
	apply(t, d, first)
	second.GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
	requireIs(t, applyError(t, d, second), directory.ErrConflict)
	if got := get(t, d, directory.KindServer, "oslo-1").GetServer().GetDrain(); got != directoryv1.DrainMode_DRAIN_MODE_SOFT {
		t.Errorf("drain is %v, the conflict changed it", got)
	}
	gone := proto.CloneOf(second)
	gone.Metadata.Name, gone.Metadata.Guid = "oslo-9", ""
	requireIs(t, applyError(t, d, gone), directory.ErrConflict)
	other := get(t, d, directory.KindServer, "oslo-1")
	other.Metadata.Guid = "11111111-1111-4111-8111-111111111111"
	requireIs(t, applyError(t, d, other), directory.ErrInvalid)
	copied := get(t, d, directory.KindRecipient, "olav")
	copied.Metadata.Name = "olaf"
	copied.Metadata.Revision = 0
	copied.GetRecipient().Addresses = []string{"olaf@example.test"}
	requireIs(t, applyError(t, d, copied), directory.ErrInvalid)
}

// A virtual server that is added does not send in place of those that are there, in the dry
// run as little as later, and after each change of it.
func TestAddedVirtualServerDoesNotSend(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	added := &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Name: "a"},
		Spec:     &directoryv1.Object_VirtualServer{VirtualServer: &directoryv1.VirtualServer{Server: "paris-1", Bindings: []string{"127.0.0.1:2598"}}},
	}
	sender := func(d *Directory, of ...*directoryv1.Object) string {
		t.Helper()
		all, revision, err := d.List(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		conf, err := directory.NewConfiguration(revision, append(all, of...))
		if err != nil {
			t.Fatal(err)
		}
		v, _ := conf.SendsAs("paris-1")
		return v.Name
	}
	dry, _, _, err := d.Apply(t.Context(), []*directoryv1.Object{added}, true)
	if err != nil {
		t.Fatal(err)
	}
	if got := sender(d, dry[0].After); got != "paris-1-smtp" {
		t.Errorf("would send as %s", got)
	}
	for _, state := range []directoryv1.RunState{directoryv1.RunState_RUN_STATE_UNSPECIFIED, directoryv1.RunState_RUN_STATE_PAUSED} {
		added.GetVirtualServer().State = state
		apply(t, d, added)
		if got := sender(d); got != "paris-1-smtp" {
			t.Errorf("sends as %s", got)
		}
	}
	// It is so in another directory that gets the same objects.
	all, _, err := d.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := document.EncodeYAML(&file, all); err != nil {
		t.Fatal(err)
	}
	copied, err := document.DecodeYAML(&file, "file")
	if err != nil {
		t.Fatal(err)
	}
	other := newDirectory(t)
	apply(t, other, copied...)
	if got := sender(other); got != "paris-1-smtp" {
		t.Errorf("sends as %s in another directory", got)
	}
	if _, _, err := d.Restore(t.Context(), nil, copied, 0, false); err != nil {
		t.Fatal(err)
	}
	if got := sender(d); got != "paris-1-smtp" {
		t.Errorf("sends as %s after a restore", got)
	}
	added.GetVirtualServer().DefaultSender = true
	apply(t, d, added)
	if got := sender(d); got != "a" {
		t.Errorf("sends as %s, though a says that it is the one", got)
	}
}

func TestAddressHasOneOwner(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	err := applyError(t, d, mailbox("thief", "paris-1", "ALICE@Example.Test"))
	requireIs(t, err, directory.ErrInvalid)
	if want := "Recipient/thief: addresses[0]: ALICE@Example.Test belongs to Recipient/alice"; !strings.Contains(err.Error(), want) {
		t.Errorf("error %q, want %q in it", err, want)
	}
	// Handing an address over is one change.
	alice := get(t, d, directory.KindRecipient, "alice")
	alice.GetRecipient().Addresses = []string{"alice@example.test"}
	apply(t, d, mailbox("martin", "paris-2", "alice.martin@example.test"), alice)
	// And the guard has moved along.
	requireIs(t, applyError(t, d, mailbox("thief", "paris-1", "alice.martin@example.test")), directory.ErrInvalid)
	if _, _, err := d.Delete(t.Context(), directory.KindRecipient, "martin", 0, false); err != nil {
		t.Fatal(err)
	}
	apply(t, d, mailbox("thief", "paris-1", "alice.martin@example.test"))
}

func TestRacingAppliers(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	const racers = 8
	results := make([]error, racers)
	race := func(object func(i int) *directoryv1.Object) (won int) {
		var wg sync.WaitGroup
		for i := range racers {
			wg.Go(func() {
				_, _, _, results[i] = d.Apply(t.Context(), []*directoryv1.Object{object(i)}, false)
			})
		}
		wg.Wait()
		for _, err := range results {
			if err == nil {
				won++
			}
		}
		return won
	}
	if won := race(func(i int) *directoryv1.Object {
		return mailbox(fmt.Sprint("racer", i), "paris-1", "prize@example.test")
	}); won != 1 {
		t.Errorf("%d recipients own one address", won)
	}
	for _, err := range results {
		if err != nil {
			requireIs(t, err, directory.ErrInvalid)
		}
	}
	base := get(t, d, directory.KindServer, "oslo-1")
	if won := race(func(i int) *directoryv1.Object {
		o := proto.CloneOf(base)
		o.GetServer().AdminAddress = fmt.Sprint("127.0.0.1:", 7000+i)
		return o
	}); won != 1 {
		t.Errorf("%d changes of one revision went through", won)
	}
	for _, err := range results {
		if err != nil {
			requireIs(t, err, directory.ErrConflict)
		}
	}
	// Changes that do not meet all go through.
	if won := race(func(i int) *directoryv1.Object {
		return mailbox(fmt.Sprint("peer", i), "paris-1", fmt.Sprint("peer", i, "@example.test"))
	}); won != racers {
		t.Errorf("%d of %d independent mailboxes were made: %v", won, racers, results)
	}
}

// Two groups that take each other in at the same moment are each valid alone.
func TestRacingGroupsMakeNoLoop(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, append(loadThreeSites(t), group("north"), group("south"))...)
	var wg sync.WaitGroup
	var errs [2]error
	for i, o := range []*directoryv1.Object{group("north", "south"), group("south", "north")} {
		wg.Go(func() { _, _, _, errs[i] = d.Apply(t.Context(), []*directoryv1.Object{o}, false) })
	}
	wg.Wait()
	if (errs[0] == nil) == (errs[1] == nil) {
		t.Fatalf("one must win: %v", errs)
	}
	all, _, err := d.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	if err := directory.Invalid(directory.Validate(all)); err != nil {
		t.Error(err)
	}
}

func TestDeleteRefusesWhatIsUsed(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, append(loadThreeSites(t), decodeAll(t, "{kind: VirtualServer, name: wan, spec: {server: oslo-1, bindings: ['127.0.0.1:2555'], connectorsOnly: true}}\n---\n"+
		"{kind: SMTPConnector, name: x, spec: {routingGroup: oslo, addressSpaces: ['*.example'], localBridgeheads: [oslo-1/wan]}}")...)...)
	for _, c := range []struct{ kind, name, referrer string }{
		{directory.KindVirtualServer, "wan", "SMTPConnector/x"},
		{directory.KindRoutingGroup, "oslo", "Server/oslo-1"},
		{directory.KindServer, "paris-2", "Recipient/antoine"},
		{directory.KindServer, "paris-2", "SMTPConnector/internet"},
		{directory.KindRecipient, "alice", "Recipient/leads"},
		{directory.KindRecipient, "leads", "Recipient/everyone"},
		{directory.KindOrganization, "example", "delete them first"},
	} {
		_, _, err := d.Delete(t.Context(), c.kind, c.name, 0, false)
		requireIs(t, err, directory.ErrInvalid)
		if !strings.Contains(err.Error(), c.referrer) {
			t.Errorf("%s/%s: %q does not name %s", c.kind, c.name, err, c.referrer)
		}
	}
	_, _, err := d.Delete(t.Context(), directory.KindRecipient, "nobody", 0, false)
	requireIs(t, err, directory.ErrNotFound)
	_, _, err = d.Delete(t.Context(), directory.KindRecipient, "pat", 1, false)
	requireIs(t, err, directory.ErrConflict)
	if _, _, err := d.Delete(t.Context(), directory.KindRecipient, "pat", 0, true); err != nil {
		t.Fatal(err)
	}
	pat := get(t, d, directory.KindRecipient, "pat")
	change, _, err := d.Delete(t.Context(), directory.KindRecipient, "pat", pat.Metadata.Revision, false)
	if err != nil || change.Action != directoryv1.Action_ACTION_DELETED || !proto.Equal(change.Before, pat) {
		t.Fatalf("%v %v", change, err)
	}
	_, err = d.Get(t.Context(), directory.KindRecipient, "pat")
	requireIs(t, err, directory.ErrNotFound)
}

// A server must not go while a mailbox arrives there.
func TestDeleteServerRacesNewMailbox(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	for i := range 5 {
		name := fmt.Sprint("spare-", i)
		server := get(t, d, directory.KindServer, "oslo-1")
		server.Metadata = &directoryv1.Metadata{Name: name}
		s := server.GetServer()
		s.Fqdn = name + ".example.test"
		s.SmtpAddress = ""
		s.GossipAddress = ""
		s.AdminAddress = ""
		apply(t, d, server)
		var wg sync.WaitGroup
		var deleted, created error
		wg.Go(func() { _, _, deleted = d.Delete(t.Context(), directory.KindServer, name, 0, false) })
		wg.Go(func() {
			m := mailbox(name, name, name+"@example.test")
			_, _, _, created = d.Apply(t.Context(), []*directoryv1.Object{m}, false)
		})
		wg.Wait()
		if (deleted == nil) == (created == nil) {
			t.Fatalf("one must win: deleted %v, created %v", deleted, created)
		}
	}
}

// A recipient in a connector's lists exists, and stays as long as it is there.
func TestSendersExist(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	restricted := func(list string) string {
		return "kind: RoutingGroupConnector\nname: guarded\nspec: {sourceGroup: paris, targetGroup: oslo, restrictions: {rejectFrom: [" + list + "]}}"
	}
	err := applyError(t, d, decodeAll(t, restricted("trainees"))...)
	if !strings.Contains(err.Error(), "restrictions.rejectFrom[0]: Recipient/trainees does not exist") {
		t.Errorf("error %v", err)
	}
	// Both in one go is fine, and so is the connector again with the group stored.
	apply(t, d, append(decodeAll(t, restricted("trainees")), group("trainees"))...)
	apply(t, d, decodeAll(t, restricted("trainees, '@example.net'"))...)
	apply(t, d, decodeAll(t, "kind: RoutingGroup\nname: rome\nspec: {}")...)
	_, _, err = d.Delete(t.Context(), directory.KindRecipient, "trainees", 0, false)
	if !errors.Is(err, directory.ErrInvalid) || !strings.Contains(err.Error(), "is still used by RoutingGroupConnector/guarded") {
		t.Errorf("error %v", err)
	}
	apply(t, d, decodeAll(t, restricted("'@example.net'"))...)
	if _, _, err = d.Delete(t.Context(), directory.KindRecipient, "trainees", 0, false); err != nil {
		t.Error(err)
	}
}

// limitedDirectory is an empty directory on an etcd of the administrator's own, whose
// default is 128 operations a transaction.
func limitedDirectory(t *testing.T, maxOps uint) *Directory {
	t.Helper()
	cfg := embed.NewConfig()
	anyPort := []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	cfg.Dir = t.TempDir()
	cfg.ListenClientUrls = anyPort
	cfg.ListenPeerUrls = anyPort
	cfg.TickMs = 20
	cfg.ElectionMs = 200
	cfg.EnableGRPCGateway = false
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	cfg.MaxTxnOps = maxOps
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	<-e.Server.ReadyNotify()
	return openDirectory(t, []string{"http://" + e.Clients[0].Addr().String()})
}

func TestApplyInSteps(t *testing.T) {
	d := limitedDirectory(t, embed.DefaultMaxTxnOps)
	objs := loadThreeSites(t)
	all := group("all")
	for i := range 300 {
		name := fmt.Sprintf("m%03d", i)
		m := mailbox(name, "oslo-1", name+"@example.test")
		for j := range i % 60 {
			m.GetRecipient().Addresses = append(m.GetRecipient().Addresses, fmt.Sprintf("%s.%d@example.test", name, j))
		}
		objs = append(objs, m)
		all.GetRecipient().GetGroup().Members = append(all.GetRecipient().GetGroup().Members, name)
	}
	objs = append(objs, all)
	for i, ch := range apply(t, d, objs...) {
		if ch.Action != directoryv1.Action_ACTION_CREATED || ch.After.Metadata.Revision == 0 {
			t.Fatalf("%s: %v %v", directory.KeyOf(objs[i]), ch.Action, ch.After.Metadata)
		}
	}
	stored, _, err := d.List(t.Context(), "")
	if err != nil || len(stored) != len(objs) {
		t.Fatalf("%d objects stored, want %d; %v", len(stored), len(objs), err)
	}
	if err := directory.Invalid(directory.Validate(stored)); err != nil {
		t.Error(err)
	}
	// Changes to existing ones are split too.
	for _, o := range stored {
		if r := o.GetRecipient(); r != nil {
			r.DisplayName += "!"
		}
	}
	apply(t, d, stored...)
	for _, name := range []string{"m000", "m299", "all"} {
		if o := get(t, d, directory.KindRecipient, name); o.GetRecipient().GetDisplayName() != "!" {
			t.Errorf("%s was not changed: %v", name, o)
		}
	}
	// Addresses that change hands do so in one transaction or not at all.
	var swapped []*directoryv1.Object
	for i := range 150 {
		o := get(t, d, directory.KindRecipient, fmt.Sprintf("m%03d", i))
		o.GetRecipient().Addresses = []string{fmt.Sprintf("m%03d@example.test", (i+1)%150)}
		swapped = append(swapped, o)
	}
	requireIs(t, applyError(t, d, swapped...), protocol.ErrTooLarge)
	if o := get(t, d, directory.KindRecipient, "m000"); o.GetRecipient().GetAddresses()[0] != "m000@example.test" {
		t.Error("a part of the change was made")
	}
}

func TestManyDevicesAreAppliedInSteps(t *testing.T) {
	const number = changesAtOnce + 100
	d := limitedDirectory(t, 400)
	device := func(i, address int) *directoryv1.Object {
		return &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: fmt.Sprintf("d%03d", i)},
			Spec: &directoryv1.Object_Device{Device: &directoryv1.Device{Addresses: []string{fmt.Sprintf("10.0.%d.%d", address/200, address%200+1)}}}}
	}
	devices := func(address func(int) int) (list []*directoryv1.Object) {
		for i := range number {
			list = append(list, device(i, address(i)))
		}
		return list
	}
	revision := func(i int) int64 {
		return get(t, d, directory.KindDevice, fmt.Sprintf("d%03d", i)).GetMetadata().GetRevision()
	}
	apply(t, d, append(devices(func(i int) int { return i }), loadThreeSites(t)...)...)
	if stored, _, err := d.List(t.Context(), directory.KindDevice); err != nil || len(stored) != number {
		t.Fatalf("%d devices are stored; %v", len(stored), err)
	}

	// All get new addresses, but the first takes that of the last.
	apply(t, d, devices(func(i int) int { return number - 1 + i })...)
	if first, second, last := revision(0), revision(1), revision(number-1); first != last || second == last {
		t.Errorf("the revisions are %d, %d and %d, but only the first and the last device belong together", first, second, last)
	}

	before := revision(1)
	requireIs(t, applyError(t, d, devices(func(i int) int { return number - 1 + (i+1)%number })...), protocol.ErrTooLarge)
	if revision(1) != before {
		t.Error("a part of the devices has passed its address on")
	}

	listener := get(t, d, directory.KindVirtualServer, "oslo-1-smtp")
	listener.GetVirtualServer().Bindings = []string{"127.0.0.1:2506"}
	requireIs(t, applyError(t, d, append(devices(func(i int) int { return 5*number + i }), listener)...), protocol.ErrTooLarge)
	if revision(1) != before {
		t.Error("devices were written apart from a change of their virtual server")
	}
}
