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

// MaxWindowsClients is the greatest number of entries in [Summary.WindowsClients]. Further clients are not listed.
const MaxWindowsClients = 10_000

// UsesWindows reports whether the client is known to have signed in with Kerberos or NTLM.
func (c *Client) UsesWindows() bool {
	isWindowsMechanism := c.Mechanism == "GSSAPI" || c.Mechanism == "NTLM"
	return c.SignedIn && isWindowsMechanism
}

// noteSignIn adds a client that has just signed in to [Summary.WindowsClients], if it used Kerberos or NTLM. The list
// stays sorted and has no duplicates.
func (r *reader) noteSignIn(c *Client) {
	if !c.UsesWindows() || len(r.WindowsClients) >= MaxWindowsClients {
		return
	}
	client := WindowsClient{Client: c.Addr, Account: c.Account, Mechanism: c.Mechanism}
	i, listed := slices.BinarySearchFunc(r.WindowsClients, client, compareWindowsClients)
	if !listed {
		r.WindowsClients = slices.Insert(r.WindowsClients, i, client)
	}
}

// compareWindowsClients orders clients by address, then by account, and then by mechanism.
func compareWindowsClients(a, b WindowsClient) int {
	return cmp.Or(a.Client.Compare(b.Client), strings.Compare(a.Account, b.Account), strings.Compare(a.Mechanism, b.Mechanism))
}
