package console

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/judge"
	"github.com/postroad/postroad/node/authority/trust"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// The page does not refresh itself, because people type names into it.
func devicesSection() section {
	return section{Name: "Devices", Path: "/devices", Icon: "M7 9V4h10v5M7 17H4V9h16v8h-3M7 14h10v6H7z",
		pages: []page{
			{pattern: "GET /devices", load: loadDevices},
			{pattern: "GET /devices/block", role: trust.RoleOperator, timeout: queueActionWithin, load: loadBlock},
			{pattern: "POST /devices/block", role: trust.RoleOperator, timeout: queueActionWithin, load: loadBlock},
			{pattern: "GET /devices/unblock", role: trust.RoleOperator, timeout: queueActionWithin, load: loadBlock},
			{pattern: "POST /devices/unblock", role: trust.RoleOperator, timeout: queueActionWithin, load: loadBlock},
		}}
}

// refusedOnTop is how many refused clients stand above the list of allowed devices.
const refusedOnTop = 3

type devicesPage struct {
	Tabs    []deviceTab
	Tab     deviceTab
	Refused []refusedDevice
	// MoreRefused counts all refused clients if the page shows only the latest of them.
	MoreRefused int
	Table       table
	Pager       configPager
	// Networks names the networks that may relay besides the allowed devices.
	Networks   string
	Blocks     []view.Block
	BlockTable table
}

type deviceTab struct {
	List, Title, About, Empty string
	Total                     int
}

// refusedDevice is a refused client, with the values of the form that allows it.
type refusedDevice struct {
	*trackingv1.RefusedClient
	When, Name, Needed string
	Focus              bool
	// Offered says that the person may allow the client.
	Offered bool
	Hides   bool // this reply is the first that hides an address
}

func deviceTabs() []deviceTab {
	return []deviceTab{
		{List: "allowed", Title: "Allowed by name", Empty: "No device has a name yet. Allow a device, or name one of the unnamed addresses.",
			About: "These devices may send to any address without a password. A device with “no mail yet” counts as silent once the records cover 90 days. " +
				"Needs lists the allowances for old devices, such as old TLS, that the last message needed."},
		{List: "refused", Title: "Refused", Empty: "No client on your networks was refused relay access in the last seven days.",
			About: "These clients were refused in the last seven days, and have not relayed since, or keep giving up at TLS handshakes. " +
				"Unknown hosts on the Internet are left out."},
		{List: "old-tls", Title: "Old TLS", Empty: "No device needed old TLS for its last message.",
			About: "The last message of these devices needed oldDevices.tls. A device that failed for lack of it is among the refused."},
		{List: "silent", Title: "Silent", Empty: "No device is known to be silent. That takes 90 days of records, and an answer from every node.",
			About: "No node has had mail from these devices and networks for 90 days. Ask the owner before you remove one, since some send only once a year."},
		{List: "unnamed", Title: "Unnamed", Empty: "No address without a name has sent mail from relay.networks.",
			About: "These addresses have sent mail because they are in relay.networks. Once they all have names, you can remove the network."},
		{List: "networks", Title: "Networks", Empty: "No virtual server has relay.networks.",
			About: "Every address in these entries of relay.networks may relay. A row counts only the mail that needed the network."},
	}
}

func (r *request) devices() (*trackingv1.ListDevicesResponse, error) {
	return trackingv1.NewDeviceServiceClient(r.conn).ListDevices(r.Context(), &trackingv1.ListDevicesRequest{})
}

func loadDevices(r *request) (*content, error) {
	chosen, badList := oneOf(r, "list", view.DeviceLists())
	pager, badPage := newConfigPager(r)
	if err := cmp.Or(badList, badPage); err != nil {
		return nil, err
	}
	awaitApplied(r)
	all, err := r.devices()
	if err != nil {
		return nil, err
	}
	found := view.SearchDevices(all, tidy(r.Form.Get("q")))
	p := devicesPage{Tabs: deviceTabs(), Pager: pager, Blocks: view.BlocksOfDevices(found)}
	p.BlockTable = blockTable(r, p.Blocks)
	for i, tab := range p.Tabs {
		p.Tabs[i].Total = len(view.DevicesIn(found, tab.List))
		if tab.List == "refused" {
			p.Tabs[i].Total = len(found.GetRefused())
		}
	}
	p.Tab = p.Tabs[max(chosen-1, 0)]
	if chosen == 0 && r.Form.Get("q") != "" { // a search opens the first list that has a hit
		p.Tab = p.Tabs[max(slices.IndexFunc(p.Tabs, func(t deviceTab) bool { return t.Total > 0 }), 0)]
	}
	refused := found.GetRefused()
	whole := len(all.GetMissing()) == 0
	switch list := p.Tab.List; {
	case list == "refused":
		refused = pageOf(&p.Pager, refused)
	case list == "allowed" && pager.number == 1:
		if len(refused) > refusedOnTop {
			p.MoreRefused = len(refused)
			refused = refused[:refusedOnTop]
		}
		p.Table = deviceTable(r, list, pageOf(&p.Pager, found.GetDevices()), p.Blocks, whole)
		var networks []string
		for _, n := range found.GetNetworks() {
			networks = append(networks, n.GetAddresses()...)
		}
		if len(networks) > 0 {
			p.Networks = someOf(networks)
		}
	default:
		p.Table = deviceTable(r, list, pageOf(&p.Pager, view.DevicesIn(found, list)), p.Blocks, whole)
		refused = nil
	}
	hiding := slices.IndexFunc(refused, func(c *trackingv1.RefusedClient) bool { return strings.Contains(c.GetReply(), syntax.Hidden) })
	for i, c := range refused {
		d := refusedDevice{RefusedClient: c, When: view.Ago(c.GetLastUnix(), r.now), Focus: i == 0, Hides: i == hiding}
		d.Name, d.Needed = view.ProposeDevice(all, c.GetAddress())
		d.Offered = mayKeepDevice(r.who.Role, c.GetAddress()) && (d.Needed == "" || r.who.Role == trust.RoleAdmin)
		p.Refused = append(p.Refused, d)
	}
	return &content{title: "Devices", template: "devices", data: p, missing: silence(all.GetMissing())}, nil
}

// awaitApplied gives the node's catalog a moment to learn of the change that has led to the page.
func awaitApplied(r *request) {
	applied, _ := strconv.ParseInt(r.Form.Get("applied"), 10, 64)
	ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
	defer cancel()
	for applied > 0 {
		s, err := nodev1.NewNodeServiceClient(r.conn).Status(ctx, &nodev1.StatusRequest{})
		if err != nil || s.GetDirectoryRevision() >= applied || !pace.Sleep(ctx, 20*time.Millisecond) {
			return
		}
	}
}

func pageOf[T any](p *configPager, all []T) []T {
	rest := all[min(p.offset(), len(all)):]
	return rest[:p.show(len(rest))]
}

// deviceTable says that a device has sent nothing only if the answer is whole, with the records of every node.
func deviceTable(r *request, list string, entries []*trackingv1.Allowed, blocks []view.Block, whole bool) table {
	t := plainTable(view.AllowedTable(list, entries, r.now))
	acts := r.who.Role.Includes(trust.RoleHelpDesk)
	if acts {
		t.Columns = append(t.Columns, column{Column: view.Column{Name: "ACTION"}})
	}
	mayBlock := r.who.Role.Includes(trust.RoleOperator)
	if mayBlock {
		t.Columns = append(t.Columns, column{Column: view.Column{Name: "BLOCK"}})
	}
	for i, a := range entries {
		cells := t.Rows[i].Cells
		cells[0].Link = link("/find", "q", cells[0].Text)
		if cells[1].Level, _ = view.DeviceState(a); cells[1].Level == idle && whole && a.GetSent().GetLastUnix() == 0 {
			cells[1].Level, cells[1].Text = "", "no mail yet"
		}
		name := cmp.Or(a.GetName(), cmp.Or(a.GetAddresses()...))
		blocked := slices.ContainsFunc(blocks, func(b view.Block) bool { return strings.EqualFold(b.Name, name) })
		if blocked {
			cells[1].Level, cells[1].Text = warning, "blocked"
		}
		if acts {
			cells = append(cells, deviceAction(r.who.Role, list, a))
		}
		if mayBlock {
			cells = append(cells, blockAction(name, blocked))
		}
		t.Rows[i].Cells = cells
	}
	return t
}

// mayKeepDevice reports whether a role may allow and remove a device with these addresses.
func mayKeepDevice(role trust.Role, addresses ...string) bool {
	return role == trust.RoleAdmin || role == trust.RoleHelpDesk && judge.WhyNoSingleDevice(addresses) == ""
}

func deviceAction(role trust.Role, list string, a *trackingv1.Allowed) cell {
	address := cmp.Or(a.GetAddresses()...)
	_, notOne := netip.ParseAddr(address)
	switch {
	case a.GetName() != "" && list == "silent" && mayKeepDevice(role, a.GetAddresses()...):
		return cell{Text: "Remove", Link: link("/tasks/remove-device", "name", a.GetName())}
	case a.GetName() != "":
		return cell{Text: "Change", Link: link("/tasks/device", "device", a.GetName())}
	case a.GetSent().GetOwnAddress(): // a name for that address would let all forwarded clients relay for good
	case notOne == nil && (a.GetNetwork() != "" || a.GetSenders() > 0) && mayKeepDevice(role, address):
		return cell{Text: "Give a name", Link: link("/tasks/device", "address", address)}
	}
	return cell{Text: "Open " + cmp.Or(a.GetVirtualServers()...),
		Link: link("/configuration/object", "kind", directory.KindVirtualServer, "name", cmp.Or(a.GetVirtualServers()...))}
}
