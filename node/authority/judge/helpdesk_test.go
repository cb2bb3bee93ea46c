package judge

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// unreadable has no recipients, and fails at one of its methods. test/e2e/strict has the table of the rules.
type unreadable string

var errUnreadable = errors.New("etcd does not answer")

func (u unreadable) at(method string) error {
	if string(u) == method {
		return errUnreadable
	}
	return nil
}

func (u unreadable) Named(string) (*directory.Object, error)  { return nil, u.at("Named") }
func (u unreadable) Holder(string) (*directory.Object, error) { return nil, u.at("Holder") }
func (u unreadable) Each(func(*directory.Object)) error       { return u.at("Each") }
func (u unreadable) EachLogged(func(directory.Change)) error  { return u.at("EachLogged") }

func (u unreadable) lockingFile(directory.Key) (string, error) { return "", u.at("LockingFile") }

func TestTheHelpDeskChangesNothingThatCannotBeChecked(t *testing.T) {
	objs, err := document.DecodeYAML(strings.NewReader(`
{kind: RecipientPolicy, name: p, spec: {domains: [{domain: a.test}]}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@a.test]}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@a.test, info@a.test]}}
---
{kind: Account, name: ann, spec: {disabled: true}}
---
{kind: Account, name: ann, spec: {}}
`), "test")
	if err != nil {
		t.Fatal(err)
	}
	objs[0].Metadata.Guid = uuid.NewString()
	for failing, want := range map[unreadable]error{"": nil, "Holder": errUnreadable, "Each": errUnreadable, "EachLogged": errUnreadable,
		"LockingFile": errUnreadable} {
		err := HelpDeskMay(Case{Config: map[directory.Key]*directory.Object{directory.KeyOf(objs[0]): objs[0]}, Recipients: failing, LockingFile: failing.lockingFile,
			Changes: []directory.Change{{Before: objs[1], After: objs[2]}, {Before: objs[3], After: objs[4]}}})
		if !errors.Is(err, want) {
			t.Errorf("with a failure of %q: got %v, want %v", failing, err, want)
		}
	}
}

// onlyPerson has one recipient.
type onlyPerson struct {
	unreadable
	person *directory.Object
}

func (p onlyPerson) Named(string) (*directory.Object, error) { return p.person, nil }

func (p onlyPerson) Each(fn func(*directory.Object)) error {
	fn(p.person)
	return nil
}

// The first account of `postroad init` is the administrator's, who needs no ConsoleUser.
func TestTheHelpDeskSetsNoPasswordOfThePostmaster(t *testing.T) {
	for alias, refused := range map[string]bool{"postmaster@a.test": true, "Abuse@a.test": true, "info@a.test": false, "*@a.test": false} {
		objs, err := document.DecodeYAML(strings.NewReader(`
{kind: Recipient, name: ada, spec: {addresses: [ada@a.test, "`+alias+`"]}}
---
{kind: Account, name: ada, spec: {keys: {iterations: 1}}}
---
{kind: Account, name: ada, spec: {keys: {iterations: 2}}}
`), "test")
		if err != nil {
			t.Fatal(err)
		}
		err = HelpDeskMay(Case{Recipients: onlyPerson{person: objs[0]}, Changes: []directory.Change{{Before: objs[1], After: objs[2]}}})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), alias+" is reserved") {
			t.Errorf("with the alias %s: got %v, want a refusal: %t", alias, err, refused)
		}
	}
}

// The node reads each of these settings in a way that its plain text does not show.
func TestTheHelpDeskMeetsSettingsAsTheNodeReadsThem(t *testing.T) {
	const ann = "{kind: Recipient, name: ann, spec: {addresses: [ann@a.test]}}"
	alias := func(address string) string {
		return ann + "\n---\n{kind: Recipient, name: ann, spec: {addresses: [ann@a.test, '" + address + "']}}"
	}
	rule := func(match, action string) string {
		return "{kind: MailRule, name: r, spec: {match: '" + match + "', action: " + action + "}}"
	}
	const redirect = "redirect, to: bob@a.test"
	const device = "{kind: Device, name: d, spec: {addresses: [10.0.0.1]}}\n---\n{kind: Device, name: d, spec: {addresses: ['fd00::25']}}"
	const password = "{kind: Account, name: ſam, spec: {keys: {iterations: 1}}}\n---\n{kind: Account, name: ſam, spec: {keys: {iterations: 2}}}"
	for _, c := range []struct{ setting, change, because string }{
		{rule("recipient ~ order-*@a.test", "hold"), alias("order-1/2@a.test"), "MailRule/r"},
		{rule("recipient ~ order-*@bücher.test", "hold"), alias("order-1@xn--bcher-kva.test"), "MailRule/r"},
		{rule("recipient = @bücher.test", redirect), alias("info@bücher.test"), "MailRule/r"},
		{rule(`addressee =~ "^order-[0-9]+@"`, redirect), alias("order-7@a.test"), "MailRule/r"},
		{rule(`addressee =~ "^order-[0-9]+@"`, redirect), alias("info@a.test"), ""},
		{rule("recipient = @a.test", "hold"), alias("info@a.test"), ""},
		{rule("not recipient = @a.test", redirect), alias("info@a.test"), ""},
		{"{kind: SMTPConnector, name: c, spec: {smartHosts: ['[IPv6:fd00::25]:587']}}", device, "SMTPConnector/c names"},
		{"{kind: SMTPConnector, name: c, spec: {smartHosts: ['[IPv6:fd00::26]']}}", device, ""},
		{"{kind: SMTPConnector, name: c, spec: {remoteTriggered: true, triggerAccounts: [sam]}}", password, "fetch the mail of SMTPConnector/c"},
	} {
		objs, err := document.DecodeYAML(strings.NewReader(strings.Join([]string{c.change, c.setting,
			"{kind: RecipientPolicy, name: p, spec: {domains: [{domain: a.test}, {domain: bücher.test}]}}"}, "\n---\n")), "test")
		if err != nil {
			t.Fatal(err)
		}
		config := map[directory.Key]*directory.Object{}
		for _, o := range objs[2:] {
			o.Metadata.Guid = uuid.NewString()
			config[directory.KeyOf(o)] = o
		}
		err = HelpDeskMay(Case{Config: config, Recipients: unreadable(""), Changes: []directory.Change{{Before: objs[0], After: objs[1]}}})
		if (err != nil) != (c.because != "") || err != nil && !strings.Contains(err.Error(), c.because) {
			t.Errorf("%s\n%s\ngot %v, want a refusal with %q", c.setting, c.change, err, c.because)
		}
	}
}
