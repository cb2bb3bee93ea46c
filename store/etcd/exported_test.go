//go:build integration

package etcd

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// exportSteps are changes that leave something in the store that no file has said.
func exportSteps(t *testing.T) []string {
	steps := []string{
		"{kind: Account, name: scanner, label: devices, spec: {password: first-long-password}}",
		"{kind: Account, name: scanner, spec: {password: other-long-password}}",
		"{kind: ConsoleUser, name: desk, spec: {role: operator, password: plum-Tree-4711-fog}}",
		"{kind: SRS, name: example, spec: {domain: example.test, secrets: [a-secret-of-enough-letters], rotated: '2026-12-24T12:00:00Z'}}",
		"{kind: VirtualServer, name: added, spec: {server: paris-1, bindings: [':2599'], preset: relay}}",
		// The kind's own example names no routing group, and keeps this one.
		"{kind: ForeignConnector, name: example, spec: {routingGroup: paris, addressSpaces: ['FAX:*'], dropDirectory: /var/spool/fax}}",
		"{kind: RecipientPolicy, name: names, spec: {primaryAddress: '%m@first.test', secondaryAddresses: ['%m@second.test']}}",
		"{kind: RecipientPolicy, name: names, spec: {secondaryAddresses: ['%m@second.test', '%m@first.test']}}",
		"{kind: RecipientPolicy, name: names, spec: {domains: [{domain: first.test}, {domain: second.test}]}}",
		"{kind: Recipient, name: kim, spec: {mailbox: {homeServer: paris-1}}}",
		"{kind: Recipient, name: kim, spec: {addresses: [k@example.test], mailbox: {homeServer: paris-1}}}",
		"{kind: Recipient, name: kim, generated: [kim@second.test], spec: {addresses: [k@example.test, kim@second.test, k2@example.test], mailbox: {homeServer: paris-1}}}",
		"[{kind: Recipient, name: imported, source: {name: hr}, spec: {addresses: [from-hr@example.test], mailbox: {homeServer: paris-1}}}," +
			"{kind: Recipient, name: team, spec: {addresses: [the-team@example.test], group: {members: [imported]}}}]",
	}
	for _, kind := range directory.Kinds() {
		e, err := document.Explain(kind)
		succeeds(t, err)
		steps = append(steps, fmt.Sprintf("kind: %s\nname: example\nspec: %s\n", kind, e.Example))
	}
	return steps
}

// Whatever was stored, its export has no secret, passes the check, and changes nothing. On the way,
// the comparison that a viewer can make foresees each change.
func TestExportChangesNothing(t *testing.T) {
	d := newDirectory(t)
	steps := exportSteps(t)
	apply(t, d, loadThreeSites(t)...)
	exported := func() (stored []*directoryv1.Object, text string) {
		_, stored = backup(t, d)
		var b bytes.Buffer
		succeeds(t, document.EncodeYAML(&b, directory.Export(stored)))
		return stored, b.String()
	}
	for _, step := range steps {
		_, _, _, _ = d.Apply(t.Context(), decodeAll(t, step), false) // some steps need others first
	}
	stored, _ := exported()
	for _, kind := range directory.Kinds() {
		if !slices.ContainsFunc(stored, func(o *directoryv1.Object) bool { return directory.KindOf(o) == kind }) {
			t.Errorf("the test has no %s", kind)
		}
	}
	rapid.Check(t, func(r *rapid.T) { // each case goes on from the one before
		for _, step := range rapid.SliceOfN(rapid.SampledFrom(steps), 1, 3).Draw(r, "steps") {
			seen, _ := exported()
			for _, o := range seen {
				directory.HideSecrets(o)
			}
			foreseen, refusal := directory.Compare(seen, decodeAll(t, step), "", false)
			made, _, _, err := d.Apply(t.Context(), decodeAll(t, step), false)
			secret := strings.Contains(step, "password") || strings.Contains(step, "secrets")
			sameAction := func(a, b directory.Change) bool { return a.Key() == b.Key() && (secret || a.Action == b.Action) }
			if (refusal == nil) != (err == nil) || err == nil && !slices.EqualFunc(foreseen, made, sameAction) {
				r.Fatalf("%s\na viewer's diff says %v %v\napply says %v %v", step, foreseen, refusal, made, err)
			}
		}
		before, text := exported()
		for _, word := range []string{"revision:", "guid:", "added:", "label:", "salt", "password:", "secrets:", "rotated:", "DKIMKey", "from-hr@"} {
			if strings.Contains(text, word) {
				r.Fatalf("the export has %q:\n%s", word, text)
			}
		}
		objs := decodeAll(t, text)
		if problems, _ := directory.CheckOffline(objs); len(problems) > 0 {
			r.Fatalf("check refuses the export: %v", problems)
		}
		if unlisted := directory.Unlisted(before, objs[1:]); !slices.Equal(unlisted, []directory.Key{directory.KeyOf(objs[0])}) {
			r.Fatalf("without its first object, the export lacks %v", unlisted)
		}
		for _, ch := range apply(t, d, objs...) {
			if ch.Action != directoryv1.Action_ACTION_UNCHANGED {
				r.Fatalf("the export changes\n%v\nto\n%v", ch.Before, ch.After)
			}
		}
		after, again := exported()
		if again != text || !slices.EqualFunc(before, after, func(a, b *directoryv1.Object) bool { return proto.Equal(a, b) }) {
			r.Fatalf("the second export differs, or the store has changed:\n%s", again)
		}
	})
}
