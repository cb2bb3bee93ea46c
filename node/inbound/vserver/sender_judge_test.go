package vserver

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// The book is also what a member of etcd tells the judge about recipients.

func (b *book) Holder(key string) (*directory.Object, error) { return b.byKey[key], nil }
func (b *book) EachLogged(func(directory.Change)) error      { return nil }

func (b *book) Named(name string) (*directory.Object, error) {
	o, _, err := b.RecipientByName(name)
	return o, err
}

func (b *book) Each(fn func(*directory.Object)) error {
	for key, o := range b.byKey {
		if key == directory.PrimaryKey(o.GetRecipient()) {
			fn(o)
		}
	}
	return nil
}

// verdicts says whether the node lets an account send as one of the addresses, and whether the judge keeps the
// help desk from setting its password.
func verdicts(t *testing.T, b *book, name string, spec *directoryv1.Account, addresses ...string) (sends, protected bool) {
	t.Helper()
	for _, text := range addresses {
		a, err := mail.ParseAddress(text)
		if err != nil {
			t.Fatal(err)
		}
		may, err := (&rules{sender: newSenderRules(nil, b.Config())}).allowsSender(b, userOf(directory.Account{Name: name, Spec: spec}), a)
		if err != nil {
			t.Fatal(err)
		}
		sends = sends || may
	}
	spec.Keys = &directoryv1.ScramKeys{Iterations: 1}
	before := &directory.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Account{Account: spec}}
	after := proto.CloneOf(before)
	after.GetAccount().Keys.Iterations++
	err := judge.HelpDeskMay(judge.Case{Recipients: b, Changes: []directory.Change{{Before: before, After: after}}})
	return sends, err != nil
}

func TestTheJudgeAndTheNodeAgreeOnWhoseAccountItIs(t *testing.T) {
	names := strings.Fields(`sam Sam SAM ſam kim Kim ian İan ıan οδυς ΟΔΥΣ οδυσ jörg JÖRG
		sam@example.test Sam@Example.TEST ſam@example.test boss@example.test BOSS@example.test boss@bücher.test boss@xn--bcher-kva.test
		jörg@example.test JÖRG@example.test admin@example.test Hostmaster@example.test bob bob@example.test nobody`)
	const addresses = `addresses: [first@example.test, Boss@example.test, boss@BÜCHER.test, "jo\u0308rg@example.test"`
	for _, privileged := range []string{addresses + ", admin@example.test]", addresses + "], group: {members: [bob]}"} {
		for _, recipient := range names[:len(names)-3] {
			b := &book{}
			b.set(t, base+fmt.Sprintf("---\n{kind: Recipient, name: %q, spec: {%s}}", recipient, privileged))
			for _, name := range names {
				sends, protected := verdicts(t, b, name, &directoryv1.Account{}, "first@example.test", "admin@example.test", "hostmaster@example.test")
				// The categorizer gives an account the rights of the recipient with its name in lower case.
				lower := strings.ToLower(name) // strings.EqualFold tells İ from i, and the categorizer does not.
				if want := sends || lower == strings.ToLower(recipient); protected != want {
					t.Errorf("Account/%s, Recipient/%s: the node lets it send: %t, the judge protects it: %t", name, recipient, sends, protected)
				}
				if sends, protected := verdicts(t, b, "app", &directoryv1.Account{Recipient: name}, "first@example.test"); sends && !protected {
					t.Errorf("an account with the recipient %s sends as Recipient/%s, and is not protected", name, recipient)
				}
			}
		}
	}
}

func TestTheJudgeAndTheNodeAgreeOnSendAs(t *testing.T) {
	b := &book{}
	b.set(t, base+`---
{kind: Recipient, name: Ann, spec: {addresses: [ann@example.test, änne@example.test, "*@example.test"]}}`)
	for _, entry := range []string{
		"ann@example.test", "ANN@Example.test", "SMTP:ann@example.test", "<ann@example.test>", "ÄNNE@example.test", "bob@example.test",
		"*", "@example.test", "*@example.test", "SMTP:*@example.test", "<*@example.test>", "*.test", "@*.test",
	} {
		if sends, protected := verdicts(t, b, "ann", &directoryv1.Account{SendAs: []string{entry}}, "bob@example.test"); sends != protected {
			t.Errorf("sendAs %s: the node lets it send as another: %t, the judge protects it: %t", entry, sends, protected)
		}
	}
}
