package replay

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Device is a host of the site, or a local program, whose mail the old server has accepted.
type Device struct {
	// Client is an IP address, or "uid" and a number.
	Client string `json:"client"`
	// Name is the host name in the log, or else the name in HELO.
	Name string `json:"name"`
	// Accounts and Senders have the first few.
	Accounts   []string `json:"accounts"`
	Senders    []string `json:"senders"`
	Messages   int64    `json:"messages"`
	Recipients int64    `json:"recipients"`
	// Different counts the recipients whose mail would fare differently.
	Different int64 `json:"different"`
	// WithoutTLS counts the messages that are known to have come in clear.
	WithoutTLS int64     `json:"without_tls"`
	First      time.Time `json:"first,omitzero"`
	Last       time.Time `json:"last,omitzero"`

	needMX int64 // recipients that were not judged for want of MX records
	// relayed says that the old server passed on the client's mail for a foreign domain without a
	// sign-in. at has the virtual servers that a Device must name for that mail.
	relayed bool
	at      []string
}

type deviceKey struct {
	addr netip.Addr
	user string
}

const (
	maxDevices = 50_000
	maxNames   = 5 // of accounts and of senders, for one device
)

// isDevice tells the site's own clients from the Internet's mail servers. A client is the site's if
// it is local, has a private address, signs in or may relay.
func isDevice(m *maillog.Message, t *trial) bool {
	return isInSite(m.Client.Addr) || m.Client.SignedIn || t.trusted
}

func isInSite(a netip.Addr) bool {
	return !a.IsValid() || a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast()
}

func (y *tally) device(m *maillog.Message, t *trial, recipients int, different, needMX int64) {
	c := &m.Client
	if !c.SignedIn && isInSite(c.Addr) && len(y.denied) < maxDevices && slices.ContainsFunc(m.Results, deniedRelay) {
		y.denied[c.Addr.String()] = true
	}
	if m.Results[0].Fate == maillog.Refused {
		return
	}
	key := deviceKey{c.Addr, c.User}
	d := y.devices[key]
	if d == nil {
		if len(y.devices) >= maxDevices || !isDevice(m, t) {
			y.OtherMessages++
			return
		}
		d = &Device{Client: clientOf(c), Accounts: []string{}}
		y.devices[key] = d
	}
	d.Name = cmp.Or(d.Name, c.Name, c.Hello)
	d.Messages = d.Messages + 1
	d.Recipients = d.Recipients + int64(recipients)
	d.Different = d.Different + different
	d.needMX += needMX
	d.First, d.Last = widen(d.First, d.Last, m.Time)
	if c.TLS == maillog.No {
		d.WithoutTLS++
	}
	d.Senders = withName(d.Senders, cmp.Or(m.Sender, "<>"))
	if c.Account != "" {
		d.Accounts = withName(d.Accounts, c.Account)
	}
	e := t.entrance
	if showsRelaying(m, t) {
		d.relayed = true
		if e != nil && directory.WhyNoDevices(e.Spec) == "" && !directory.TakesAllDevices(e.Spec, t.server.Spec) {
			d.at = withName(d.at, e.Name)
		}
	}
}

// deniedRelay takes a bare 550 for a recipient as a denial, because IIS logs only the code.
func deniedRelay(r maillog.Result) bool {
	return r.Fate == maillog.Refused && (groundOf(&r) == "relay" || r.Text == "550" && r.Recipient != "")
}

// showsRelaying says whether a message proves that the old server trusted the address of a client
// in the site. Any client may send to our own domains, and to those of connectors with allowRelay.
func showsRelaying(m *maillog.Message, t *trial) bool {
	if m.Client.SignedIn || !m.Client.Addr.IsPrivate() {
		return false
	}
	conf := t.server.cluster.conf
	return slices.ContainsFunc(m.Results, func(r maillog.Result) bool {
		a, err := mail.ParseAddress(r.Recipient)
		ours, _ := conf.Domain(a.Domain)
		return err == nil && a.Domain != "" && !ours && (r.Fate == maillog.Sent || r.Fate == maillog.Accepted) && !vserver.RelaysForAnybody(conf, a.Domain)
	})
}

// ProposedDevices returns a Device for each client that the old server let relay and that has none
// yet. A client that was also denied relaying is left out, since its right was limited or withdrawn.
func (r *Report) ProposedDevices(conf *directory.Configuration) (objects []*directory.Object) {
	taken := map[string]bool{}
	for _, d := range conf.Devices() {
		taken[strings.ToLower(d.Name)] = true
	}
	for _, d := range r.Devices {
		ip, _ := netip.ParseAddr(d.Client)
		if _, named := conf.DeviceAt(ip); named || !d.relayed {
			continue
		}
		base := directory.DeviceName(d.Name, ip)
		name := base
		for n := 2; taken[name]; n++ {
			name = fmt.Sprintf("%s-%d", base, n)
		}
		taken[name] = true
		note := syntax.Count(d.Messages, "message") + " in the old server's log"
		if !d.Last.IsZero() {
			note += ", the last on " + d.Last.Format(time.DateOnly)
		}
		objects = append(objects, &directory.Object{
			Metadata: &directoryv1.Metadata{Kind: directory.KindDevice, Name: name},
			Spec:     &directoryv1.Object_Device{Device: &directoryv1.Device{Addresses: []string{ip.WithZone("").String()}, Note: note, VirtualServers: d.at}},
		})
	}
	return objects
}

func withName(list []string, name string) []string {
	if len(list) >= maxNames || slices.Contains(list, name) {
		return list
	}
	return append(list, name)
}

func clientOf(c *maillog.Client) string {
	if c.Addr.IsValid() {
		return c.Addr.String()
	}
	return "uid " + c.User
}

// sortedDevices lists the devices. With smartHost, the mail that would go to MX hosts counts as different.
func (y *tally) sortedDevices(smartHost bool) []*Device {
	list := make([]*Device, 0, len(y.devices))
	for _, counted := range y.devices {
		d := *counted
		d.relayed = d.relayed && !y.denied[d.Client]
		if smartHost {
			d.Different += d.needMX
		}
		list = append(list, &d)
	}
	slices.SortFunc(list, func(a, b *Device) int {
		return cmp.Or(cmp.Compare(b.Messages, a.Messages), cmp.Compare(a.Client, b.Client))
	})
	return list
}
