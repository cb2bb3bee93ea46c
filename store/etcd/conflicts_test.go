package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const protectedOrganization = `
- {kind: Organization, name: example, spec: {protectChanges: true}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: paris}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test}}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test}}
- {kind: RoutingGroupConnector, name: link, spec: {sourceGroup: paris, targetGroup: oslo, cost: 1}}
- {kind: VirtualServer, name: relay, spec: {server: paris-1, relay: {networks: [10.0.0.0/24]}}}
- {kind: MessageFilter, name: spam, spec: {senders: [always@spam.test]}}
`

type applyRequest = directoryv1.ApplyRequest

func by(who string, ask *applyRequest) context.Context {
	return context.WithValue(context.Background(), directory.AuthorKey{}, directory.Author{Who: who, Command: "apply", Apply: ask})
}

// fromFile is the request for a file in one place, such as a checkout.
func fromFile(place string, f *directoryv1.File) *applyRequest {
	f.Objects = 1 << 20
	return &applyRequest{FilesId: place, Files: []*directoryv1.File{f}}
}

func named(name string) *applyRequest { return fromFile(name, &directoryv1.File{Name: name}) }

func relayWith(networks ...string) string {
	return fmt.Sprintf("{kind: VirtualServer, name: relay, spec: {server: paris-1, relay: {networks: [%s]}}}", strings.Join(networks, ", "))
}

// story is an organisation in which a test makes one change after the other.
type story struct {
	*testing.T
	d *Directory
}

func newStory(t *testing.T) story {
	s := story{t, newDirectory(t)}
	apply(t, s.d, decodeAll(t, protectedOrganization)...)
	return s
}

// says requires that the error or the warnings of an apply have a text. With "", nothing may be taken back.
func (s story) says(ctx context.Context, objects string, want error, text string) {
	s.Helper()
	_, _, warnings, err := s.d.Apply(ctx, decodeAll(s, objects), false)
	s.judge(warnings, err, want, text)
}

func (s story) judge(warnings []directory.Problem, err, want error, text string) {
	s.Helper()
	said := fmt.Sprint(err, warnings)
	if !errors.Is(err, want) || !strings.Contains(said, text) || text == "" && strings.Contains(said, "takes that back") {
		s.Fatalf("got %s, want %v with %q", said, want, text)
	}
}

func (s story) applies(ask *applyRequest, objects string) {
	s.Helper()
	s.says(by("alice", ask), objects, nil, "")
}
func (s story) edits(objects string) {
	s.Helper()
	s.says(by("bruno", &applyRequest{Edited: true}), objects, nil, "")
}

func (s story) refuses(ask *applyRequest, objects, text string) {
	s.Helper()
	s.says(by("alice", ask), objects, directory.ErrConflict, text)
}

func (s story) erase(prefix string) {
	_, err := s.d.client.Delete(s.Context(), prefix, clientv3.WithPrefix())
	succeeds(s.T, err)
}

const (
	office     = "10.0.0.0/24"
	printer    = "192.0.2.7"
	scanner    = "192.0.2.8"
	addedBy    = "VirtualServer/relay: relay.networks[192.0.2.7]: was added by bruno at 2"
	spamFilter = "{kind: MessageFilter, name: spam, spec: {senders: [always@spam.test]}}"
)

func TestLaterChanges(t *testing.T) {
	commit := func(place string, time int64, uncommitted bool) *applyRequest {
		return fromFile(place, &directoryv1.File{Name: "mail.yaml", Commit: fmt.Sprint(time), CommitUnix: time, Uncommitted: uncommitted})
	}
	for name, run := range map[string]func(s story){
		"an object of init, after the log has forgotten": func(s story) {
			s.edits(relayWith(office, printer))
			s.erase(s.d.keys.LogEntries())
			s.refuses(named("a"), relayWith(office), addedBy)
			s.applies(named("a"), relayWith(printer+"/32", scanner, office))
			s.applies(named("a"), relayWith(office))
		},
		"an organisation without the protection": func(s story) {
			s.edits("{kind: Organization, name: example, spec: {protectChanges: false}}")
			s.edits(relayWith(office, printer))
			s.says(by("alice", named("a")), relayWith(office), nil, addedBy)
		},
		"a file that omits the protection": func(s story) {
			s.applies(named("a"), "{kind: Organization, name: example, spec: {maxRecipients: 9}}")
			s.edits(relayWith(office, printer))
			s.refuses(named("a"), relayWith(office), addedBy)
		},
		"changes of an older version": func(s story) {
			s.applies(&applyRequest{FilesId: "old"}, relayWith(office, scanner))
			s.edits(relayWith(office, scanner, printer))
			s.erase(s.d.keys.Histories())
			s.refuses(named("a"), relayWith(office, scanner), addedBy)
			s.applies(named("a"), relayWith(office, printer))
			_, _, err := s.d.Delete(by("bruno", nil), directory.KindMessageFilter, "spam", 0, false)
			succeeds(s.T, err)
			s.erase(s.d.keys.Histories())
			s.refuses(named("a"), spamFilter, "MessageFilter/spam: was deleted by bruno")
		},
		"a change that neither history nor log has": func(s story) {
			s.applies(named("a"), relayWith(office))
			path := s.d.keys.Object(directory.Key{Kind: directory.KindVirtualServer, Name: "relay"})
			_, err := s.d.client.Put(s.Context(), path, "", clientv3.WithIgnoreValue())
			succeeds(s.T, err)
			s.refuses(named("a"), relayWith(scanner), "no longer on record")
		},
		"an export with a revision": func(s story) {
			s.edits("{kind: Organization, name: example, spec: {protectChanges: false}}")
			s.edits(relayWith(office, scanner))
			revision := fmt.Sprintf("{revision: %d, ", get(s, s.d, directory.KindVirtualServer, "relay").GetMetadata().GetRevision())
			s.applies(named("a"), revision+relayWith(office)[1:])
			s.applies(named("a"), revision+relayWith(scanner)[1:])
			s.edits(relayWith(scanner, printer))
			s.refuses(named("a"), revision+relayWith(scanner)[1:], addedBy)
			s.applies(named("a"), revision+relayWith(office, printer)[1:])
		},
		"a revision that is older than all that is known": func(s story) {
			s.refuses(named("a"), "{revision: 1, "+relayWith(scanner)[1:], "revision 1 was read")
			s.refuses(named("a"), "{revision: 9999, "+relayWith(scanner)[1:], "revision 9999 was read")
		},
		"checkouts": func(s story) {
			s.applies(commit("one", 1, false), relayWith(office))
			s.applies(commit("two", 2, false), relayWith(office, printer))
			s.refuses(commit("one", 1, true), relayWith(office, scanner), "(from mail.yaml)")
			s.applies(commit("runner", 3, false), relayWith(office)) // a revert
			s.applies(commit("one", 3, true), relayWith(office, scanner))
			s.refuses(commit("two", 3, false), relayWith(office), scanner)
			s.applies(commit("two", 4, false), relayWith(office))
		},
		"standard input": func(s story) {
			piped := fromFile("", &directoryv1.File{Name: directory.Piped})
			s.applies(piped, relayWith(scanner))
			s.says(by("alice", piped), relayWith(office), nil, "was added by alice")
			s.edits(relayWith(office, printer))
			s.refuses(piped, relayWith(office), addedBy)
			s.refuses(&applyRequest{}, relayWith(office), addedBy) // an older postroadctl
		},
		"standard input of two people": func(s story) {
			piped := fromFile("", &directoryv1.File{Name: directory.Piped})
			s.applies(piped, relayWith(office, scanner))
			s.says(by("alice", piped), relayWith(office), nil, "was added by alice")
			s.says(by("bruno", piped), relayWith(office, scanner), directory.ErrConflict, "[192.0.2.8]: was removed by alice")
			s.says(by("alice", piped), relayWith(office, scanner), nil, "[192.0.2.8]: was removed by alice")
		},
		"a label without commits": func(s story) { s.copies(&directoryv1.File{Name: "a"}, &directoryv1.File{Name: "b"}, "prod") },
		"a name without commits":  func(s story) { s.copies(&directoryv1.File{Name: "a"}, &directoryv1.File{Name: "a"}, "") },
		"a checkout, then the image": func(s story) {
			s.copies(&directoryv1.File{Name: "config/a", Commit: "1", CommitUnix: 1}, &directoryv1.File{Name: "/config/a"}, "git")
		},
		"an entry that is older than history and log": func(s story) {
			s.edits(relayWith(office, printer, scanner))
			s.erase(s.d.keys.Histories())
			s.erase(s.d.keys.LogEntries())
			s.edits(relayWith(printer, scanner))
			s.says(by("alice", named("a")), relayWith(scanner), nil, "relay.networks[192.0.2.7]: is removed by this file, and nobody is on record")
			_, _, warnings, err := s.d.Apply(by("alice", named("a")), decodeAll(s, relayWith("192.0.2.9")), false)
			if err != nil || strings.Contains(fmt.Sprint(warnings), "on record") {
				s.Fatalf("the file has seen the entry, but got %v, %v", warnings, err)
			}
		},
		"an answer at the terminal": func(s story) {
			s.edits(relayWith(office, printer))
			ask := named("a")
			ask.SeenRevision = get(s, s.d, directory.KindVirtualServer, "relay").GetMetadata().GetRevision()
			s.edits(relayWith(office, printer, scanner))
			s.refuses(ask, relayWith(office), scanner)
			ask.SeenRevision = get(s, s.d, directory.KindVirtualServer, "relay").GetMetadata().GetRevision()
			s.applies(ask, relayWith(office))
		},
		"prune": func(s story) {
			prune := func(file, objects string, want error, text string) {
				s.Helper()
				_, _, warnings, err := s.d.ApplyLabelled(by("alice", named(file)), decodeAll(s, objects), "git", true, false)
				s.judge(warnings, err, want, text)
			}
			both := "[" + relayWith(office) + ", " + spamFilter + "]"
			prune("a", both, nil, "")
			prune("b", relayWith(office), nil, "")
			prune("c", both, nil, "")
			s.edits(strings.Replace(spamFilter, "[", "[new@spam.test, ", 1))
			prune("d", relayWith(office), directory.ErrConflict, "senders[new@spam.test]: was added by bruno")
		},
		"a password": func(s story) {
			const account = "{kind: Account, name: app, spec: {password: %s}}"
			s.applies(named("a"), fmt.Sprintf(account, "first-long-password"))
			s.edits(fmt.Sprintf(account, "second-long-password"))
			s.refuses(named("a"), fmt.Sprintf(account, "first-long-password"), "Account/app: password: was set by bruno")
		},
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); run(newStory(t)) })
	}
}

// copies applies two files from different places, of which the second may be outdated. It gets a warning, but no refusal.
func (s story) copies(current, other *directoryv1.File, label string) {
	try := func(who, place string, f *directoryv1.File, objects, text string) {
		s.Helper()
		_, _, warnings, err := s.d.apply(by(who, fromFile(place, f)), request{want: decodeAll(s, objects), label: label}, false, &record{}, s.d.commit)
		s.judge(warnings, err, nil, text)
	}
	s.edits(relayWith(office, printer))
	try("alice", "laptop", current, relayWith(office, printer), "")
	try("ci", "runner 1", other, relayWith(office, scanner), addedBy)
	try("ci", "runner 2", other, relayWith(office), "")
}

func TestMountedFile(t *testing.T) {
	s := newStory(t)
	mounted := fromFile("", &directoryv1.File{Name: "/mail.yaml", Mounted: true})
	edit := by("bruno", &applyRequest{Edited: true})
	file := "[" + relayWith(office) + ", " + spamFilter + "]"
	s.edits(relayWith(office, printer))
	s.says(by("container", mounted), file, nil, addedBy)

	forced := named("a")
	forced.Overwrite = true
	for _, ctx := range []context.Context{edit, by("alice", forced)} {
		s.says(ctx, relayWith(office, printer), directory.ErrMounted, "/mail.yaml")
	}
	log, err := s.d.Log(t.Context(), 1)
	succeeds(t, err)
	_, _, err = s.d.Undo(edit, log[0].GetRevision(), true, false)
	requireIs(t, err, directory.ErrMounted)
	s.applies(named("a"), file) // changes nothing, and takes nothing over
	_, _, err = s.d.Delete(edit, directory.KindMessageFilter, "spam", 0, false)
	requireIs(t, err, directory.ErrMounted)

	s.edits(strings.Replace(relayWith(office), "server:", "state: paused, server:", 1))
	for range 2 {
		s.says(by("container", mounted), relayWith(scanner), nil, "state: was set with a command")
	}
	if v := get(t, s.d, directory.KindVirtualServer, "relay").GetVirtualServer(); v.GetState() == 0 || v.GetRelay().GetNetworks()[0] != scanner {
		t.Fatalf("the file must change the networks and keep the pause: %v", v)
	}
	s.edits(strings.Replace(spamFilter, "always", "released", 1))

	s.says(edit, relayWith(printer), directory.ErrMounted, "--detach")
	_, _, _, err = s.d.Apply(by("container", mounted), nil, false)
	succeeds(t, err)
	s.edits(relayWith(printer))

	s.says(by("container", mounted), relayWith(office), nil, addedBy)
	s.applies(&applyRequest{Edited: true, Detach: true}, relayWith(office))
	s.edits(relayWith(printer))
}

func TestLockingFile(t *testing.T) {
	s := newStory(t)
	mounted := by("container", fromFile("", &directoryv1.File{Name: "/mail.yaml", Mounted: true}))
	account := func(disabled bool) string {
		return fmt.Sprintf("{kind: Account, name: app, spec: {principals: [APP@CORP.TEST], disabled: %t}}", disabled)
	}
	lockedBy := func(want string) {
		t.Helper()
		o := get(t, s.d, directory.KindAccount, "app")
		file, err := s.d.LockingFile(t.Context(), directory.KeyOf(o))
		if err != nil || file.GetName() != want || !o.GetAccount().GetDisabled() {
			t.Fatalf("%v: got the file %v, want %q (%v)", o, file, want, err)
		}
	}
	for range 2 { // the file creates the account, and then changes it
		s.says(mounted, account(true), nil, "")
		lockedBy("/mail.yaml")
		s.says(mounted, account(false), nil, "")
	}
	s.edits(account(true))
	lockedBy("")
	_, _, _, err := s.d.Apply(mounted, []*directory.Object{get(t, s.d, directory.KindAccount, "app")}, false)
	succeeds(t, err)
	lockedBy("")
	s.says(mounted, account(true), nil, "")
	lockedBy("/mail.yaml")
	s.says(mounted, account(false), nil, "was set with a command")
	lockedBy("")
	s.says(mounted, account(true), nil, "")
	s.applies(&applyRequest{Edited: true, Detach: true}, account(true))
	lockedBy("")
}

// Thousands of new recipients cost no histories, and still a later edit of one is protected.
func TestBulkApplyWritesNoHistories(t *testing.T) {
	s := newStory(t)
	const user = "{kind: Recipient, name: u%d, spec: {displayName: %s, addresses: [u%[1]d@example.test], mailbox: {homeServer: oslo-1}}}\n"
	var file strings.Builder
	for i := range 2 * changesAtOnce {
		fmt.Fprintf(&file, "- "+user, i, "Old")
	}
	s.applies(named("a"), file.String())
	if resp, err := s.d.get(t.Context(), s.d.keys.Histories(), clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || resp.Count != 0 {
		t.Fatalf("histories: %v, %v", resp, err)
	}
	s.edits(fmt.Sprintf(user, 7, "New"))
	s.refuses(named("a"), file.String(), "Recipient/u7: displayName: was set by bruno")
	s.applies(named("a"), strings.ReplaceAll(file.String(), "Old", "New"))
}
