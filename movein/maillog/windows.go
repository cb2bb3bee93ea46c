package maillog

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// WindowsClient is a host that has signed in with Kerberos or NTLM. It is listed apart from the
// messages, because Exchange writes the sign-in into one log and the session's mail into another.
type WindowsClient struct {
	Client    netip.Addr `json:"client"`
	Account   string     `json:"account"`
	Mechanism string     `json:"mechanism"`
}

// MaxWindowsClients is the number at which [Summary.WindowsClients] ends.
const MaxWindowsClients = 10_000

// UsesWindows says whether the client is known to have signed in with Kerberos or NTLM.
func (c *Client) UsesWindows() bool {
	return c.SignedIn && (c.Mechanism == "GSSAPI" || c.Mechanism == "NTLM")
}

// signedIn notes a client that has just signed in. The list stays sorted.
func (r *reader) signedIn(c *Client) {
	if !c.UsesWindows() || len(r.WindowsClients) >= MaxWindowsClients {
		return
	}
	w := WindowsClient{c.Addr, c.Account, c.Mechanism}
	if i, found := slices.BinarySearchFunc(r.WindowsClients, w, func(a, b WindowsClient) int {
		return cmp.Or(a.Client.Compare(b.Client), strings.Compare(a.Account, b.Account), strings.Compare(a.Mechanism, b.Mechanism))
	}); !found {
		r.WindowsClients = slices.Insert(r.WindowsClients, i, w)
	}
}
