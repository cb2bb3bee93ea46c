package console

import (
	"crypto/rand"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// firstKey is the name of the API key with which an application starts.
const firstKey = "first"

// newApplication is the data of the one page that shows an application's key.
type newApplication struct {
	Revision                int64
	Account, Sender, Secret string
	clientSettings
	// Known says that all nodes that answer have the Account.
	Known bool
}

// addApplication makes its secrets as [addAPIKey] does. An Account needs a password, so it gets a random one that nobody sees.
func addApplication(f *form) error {
	settings, err := f.r.clientSettings()
	if err != nil {
		return err
	}
	if settings.SMTP == nil {
		f.Nothing = "No running virtual server offers SMTP AUTH, so an application could not authenticate. Add a VirtualServer with the preset " +
			"submission on the Configuration page, or allow the application by its IP address."
		f.link("Allow a device", "/tasks/device")
		return nil
	}
	name := f.ask(field{Name: "name", Label: "Name", Path: "name", Required: true, Example: "shop",
		Help: "The application authenticates with this user name, and tracking shows it. It may have letters, digits, dots and hyphens, but no spaces."})
	sender := syntax.BareAddress(f.ask(field{Name: "sender", Label: "Sender address", Path: "sendAs", Required: true, Example: "shop@example.com",
		Help: "The application may send only from this address, and bounces go there. Your provider must accept the address, " +
			"unless a rule replaces it. The Provider page shows such a rule."}))
	if !f.ready() {
		return nil
	}
	if a, err := mail.ParseAddress(sender); err != nil || a.Domain == "" {
		f.fail("sender", "“%s” is not a mail address. Write it like shop@example.com.", sender)
	}
	if err := f.checkApplicationName(name); err != nil || !f.ready() {
		return err
	}
	o := newAccount(name, rand.Text())
	o.GetAccount().SendAs = []string{sender}
	secret, err := directory.AddAPIKey(o, firstKey, f.r.now)
	if err != nil {
		return err
	}
	f.create(o)
	f.say("The new Account %s may send mail from %s to any address. The next page shows its key once, with the settings for the application.", name, sender)
	f.reason = "Add the application " + name
	f.then = func(revision int64) *content {
		return &content{title: "Application added", template: "forms_application",
			data: newApplication{revision, name, sender, secret, settings, awaitRevision(f.r, revision)}}
	}
	return nil
}

// checkApplicationName also refuses the name of a Recipient, because the Account would belong to that person.
func (f *form) checkApplicationName(name string) error {
	if !directory.ValidName(name) || strings.Contains(name, "@") {
		f.fail("name", "“%s” cannot be the name. Use letters, digits, dots and hyphens, such as web-shop.", name)
		return nil
	}
	for _, kind := range []string{directory.KindAccount, directory.KindRecipient} {
		o, _, err := f.find(directory.Key{Kind: kind, Name: name})
		if o.GetAccount() != nil {
			f.link("Give "+name+" another API key", link("/tasks/api-key", "account", name))
		}
		if o != nil {
			f.fail("name", "%s exists already. Choose another name.", directory.KeyOf(o))
		}
		if o != nil || err != nil {
			return err
		}
	}
	return nil
}
