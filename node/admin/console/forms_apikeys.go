package console

import (
	"strings"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// newAPIKey is the data of the one page that shows a key.
type newAPIKey struct {
	Revision              int64
	Account, Name, Secret string
}

// addAPIKey makes a secret at each request, and only that of the last request is stored and shown.
// No secret therefore has to travel through the form.
func addAPIKey(f *form) error {
	o, name, _, err := f.askAPIKey("A name for the application or the host that gets the key. Tracking shows it.")
	if o == nil {
		return err
	}
	account := o.GetMetadata().GetName()
	secret, err := directory.AddAPIKey(o, name, f.r.now)
	if err != nil {
		f.fail("name", "%v.", err)
		return nil
	}
	f.change(o)
	f.say("%s gets the API key %s, which can send the same mail as the account's password. The next page shows the key once.", account, name)
	if o.GetAccount().GetDisabled() {
		f.say("The account is locked, so the key works only after you unlock it.")
	}
	f.reason = "Add the API key " + name + " to " + account
	f.then = func(revision int64) *content {
		return &content{title: "API key added", template: "forms_apikey", data: newAPIKey{revision, account, name, secret}}
	}
	return nil
}

func withdrawAPIKey(f *form) error {
	o, name, known, err := f.askAPIKey("The name of the key, as the list below has it.")
	if o == nil {
		return err
	}
	account := o.GetMetadata().GetName()
	if err := directory.WithdrawAPIKey(o, name); err != nil {
		f.fail("name", "%v.", err)
		return nil
	}
	f.change(o)
	f.say("The API key %s of %s stops working, and its open connections are closed. The password and the other keys stay valid.", name, account)
	for _, k := range known.GetKeys() {
		if strings.EqualFold(k.GetName(), name) {
			f.say("Last use: %s.", view.LastUse(k, len(known.GetMissing()) > 0, f.r.now))
		}
	}
	f.reason = "Revoke the API key " + name + " of " + account
	f.done = link("/tasks/withdraw-api-key", "account", account)
	return nil
}

// askAPIKey asks for an account and the name of a key. The account is nil until the form is ready. It may come from
// a mounted file, because keys never do.
func (f *form) askAPIKey(help string) (account *directoryv1.Object, name string, known *trackingv1.ListAPIKeysResponse, err error) {
	typed := f.ask(field{Name: "account", Label: "Account", Required: true, Offers: offerAccounts, Example: "shop",
		Help: "The account that the application authenticates with."})
	name = f.ask(field{Name: "name", Label: "Name of the key", Path: "apiKeys", Required: true, Example: "web-1", Help: help})
	known = f.listAPIKeys(typed)
	if !f.ready() {
		return nil, "", nil, nil
	}
	account, _, err = f.find(directory.Key{Kind: directory.KindAccount, Name: typed})
	if account == nil && err == nil {
		f.fail("account", "There is no Account named %s. Check the spelling, or add the account on the Configuration page.", typed)
	}
	return account, name, known, err
}

// listAPIKeys shows the keys of an account, or of all accounts, below the form. A key must be withdrawn
// even while the records cannot be read, so a failure only leaves the list out.
func (f *form) listAPIKeys(account string) *trackingv1.ListAPIKeysResponse {
	m, _ := trackingv1.NewDeviceServiceClient(f.r.conn).ListAPIKeys(f.r.Context(), &trackingv1.ListAPIKeysRequest{Account: account})
	keys := m.GetKeys()
	if len(keys) == 0 {
		return m
	}
	shown := &trackingv1.ListAPIKeysResponse{Keys: keys[:min(len(keys), configPageSize)], Missing: m.GetMissing()}
	t := plainTable(view.APIKeys(shown, f.r.now))
	t.Columns = append(t.Columns, column{})
	for i, k := range shown.Keys {
		t.Rows[i].Cells = append(t.Rows[i].Cells, cell{Text: "Revoke…", Link: link("/tasks/withdraw-api-key", "account", k.GetAccount(), "name", k.GetName())})
	}
	t.Notes = silence(m.GetMissing())
	if len(keys) > configPageSize {
		t.Notes = append(t.Notes, "These are the first keys. The page of an Account leads to all keys of that account.")
	}
	f.Lists = append(f.Lists, formList{"API keys", t})
	return m
}
