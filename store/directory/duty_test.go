package directory_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func requireVerdict(t *testing.T, err error, refusal string) {
	t.Helper()
	wronglyRefused := refusal == "" && err != nil
	refusalMissing := refusal != "" && (err == nil || !strings.Contains(err.Error(), refusal))
	if wronglyRefused || refusalMissing {
		t.Errorf("the verdict is %v, want %q", err, refusal)
	}
}

func TestJudgeImport(t *testing.T) {
	const quota = "kind: Recipient, name: ada, spec: {addresses: [ada@x.test], mailbox: {homeServer: one, quota: {count: 9}}}"
	const group = "7: addresses: [g@x.test], "
	for name, c := range map[string]struct {
		hand, then texts
		refusal    string
	}{
		"all that LDAP fills": {then: texts{
			ada + ", alias: a, displayName: A, exemptFromPolicies: true, person: {city: Oslo}, mailbox: {forwardTo: bob@x.test, deliverAndForward: true}",
			bob + ", contact: {targetAddress: bob@x.test, mailHost: old.x.test}, restrictions: {acceptFrom: [cn=1], maxRecipients: 3}",
			group + "group: {members: [cn=1, p@out.test], owner: cn=1, reportToOwner: true}",
		}},
		"a deletion":             {then: texts{bob}},
		"a person's quota stays": {hand: texts{quota}, then: texts{ada + ", displayName: A"}},
		"a quota":                {then: texts{ada + ", mailbox: {quota: {count: 1}}"}, refusal: "mailbox.quota.count of Recipient/ada"},
		"a dynamic group":        {then: texts{group + "group: {filter: city = Oslo}"}, refusal: "group.filter"},
		"an adoption":            {hand: texts{mailboxText("bob", "addresses: [bob@x.test]")}, then: texts{ada, bob}, refusal: "take over Recipient/bob"},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			o.run(o.request(ada))
			o.apply(c.hand...)
			req := o.request(c.then...)
			req.Adopt = true
			res := o.run(req)
			if len(res.Changes) == 0 || len(res.Notes) > 0 {
				t.Fatalf("%d changes, notes %v", len(res.Changes), res.Notes)
			}
			requireVerdict(t, directory.JudgeImport("hr", res.Changes), c.refusal)
			requireVerdict(t, directory.JudgeImport("other", res.Changes), "does not belong to this source")
		})
	}
}

// keySteps judges the steps of keys that belong to one domain. Both are words for states. A key with
// "+" is not due, and the step "-" leaves a key alone. edit changes each key after its step.
func keySteps(t *testing.T, keys, steps string, edit func(*directoryv1.DKIMKey)) error {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	in := func(d time.Duration) string { return now.Add(d).Format(time.RFC3339) }
	state := func(word string) directoryv1.KeyState {
		return directoryv1.KeyState(directoryv1.KeyState_value["KEY_STATE_"+strings.ToUpper(strings.TrimSuffix(word, "+"))])
	}
	var objs []*directory.Object
	var changes []directory.Change
	for i, word := range strings.Fields(keys) {
		name := string(rune('a' + i))
		k := &directoryv1.DKIMKey{Domain: "x.test", Selector: name, PrivateKey: "of " + name, State: state(word)}
		if strings.HasSuffix(word, "+") {
			k.Due = in(time.Second)
		}
		meta := &directoryv1.Metadata{Kind: directory.KindDKIMKey, Name: name, Guid: directory.GUID{1, byte(i)}.String()}
		ch := directory.Change{Before: &directory.Object{Metadata: meta, Spec: &directoryv1.Object_DkimKey{DkimKey: k}}}
		step := strings.Fields(steps)[i]
		if step != "deleted" {
			ch.After = proto.CloneOf(ch.Before)
			k = ch.After.GetDkimKey()
			k.State = state(step)
			k.Since = in(0)
			k.Due = map[string]string{"seen": in(time.Hour), "retired": in(7 * 24 * time.Hour)}[step]
			if directory.Destroyed(k) {
				k.PrivateKey = ""
			}
			edit(k)
		}
		if word == "none" {
			ch.Before = nil
		} else {
			objs = append(objs, ch.Before)
		}
		if step != "-" {
			changes = append(changes, ch)
		}
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return directory.JudgeKeySteps(conf, changes, now)
}

func TestNodesTakeOnlyTheNextStepOfAKey(t *testing.T) {
	for _, c := range []struct{ keys, steps, refusal string }{
		{"signing next", "- seen", ""},
		{"signing seen+", "- next", ""},
		{"signing seen", "retired signing", ""},
		{"revoked next", "deleted signing", ""},
		{"retired", "deleted", ""},
		{"signing seen+", "retired signing", "not due yet"},
		{"signing next", "retired signing", "not its next one"},
		{"signing seen", "- signing", "beside the key"},
		{"next next", "signing signing", "beside the key"},
		{"signing seen", "retired -", "without a successor"},
		{"created", "signing", "not its next one"},
		{"signing", "revoked", "not its next one"},
		{"signing", "deleted", "not its next one"},
		{"retired+", "deleted", "not due yet"},
		{"revoked", "signing", "not its next one"},
		{"signing none", "- next", "another key"},
	} {
		t.Run(c.keys+" to "+c.steps, func(t *testing.T) {
			requireVerdict(t, keySteps(t, c.keys, c.steps, func(*directoryv1.DKIMKey) {}), c.refusal)
		})
	}
}

func TestNodesChooseNeitherKeysNorWaits(t *testing.T) {
	for name, c := range map[string]struct {
		edit    func(*directoryv1.DKIMKey)
		refusal string
	}{
		"private key": {func(k *directoryv1.DKIMKey) { k.PrivateKey = "mine" }, "another key"},
		"selector":    {func(k *directoryv1.DKIMKey) { k.Selector = "mine" }, "another key"},
		"domain":      {func(k *directoryv1.DKIMKey) { k.Domain = "y.test" }, "another key"},
		"short wait":  {func(k *directoryv1.DKIMKey) { k.Due = k.Since }, "check the clocks"},
		"long wait":   {func(k *directoryv1.DKIMKey) { k.Due = "2030-01-01T00:00:00Z" }, "check the clocks"},
		"beginning":   {func(k *directoryv1.DKIMKey) { k.Since = "yesterday" }, "check the clocks"},
	} {
		t.Run(name, func(t *testing.T) {
			requireVerdict(t, keySteps(t, "signing next", "- seen", c.edit), c.refusal)
			requireVerdict(t, keySteps(t, "signing seen", "retired signing", c.edit), c.refusal)
		})
	}
}
