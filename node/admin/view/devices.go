package view

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// DeviceLists names the lists that [DevicesIn] knows. The list "refused" has another kind of rows.
func DeviceLists() []string {
	return []string{"allowed", "refused", "old-tls", "silent", "unnamed", "networks"}
}

// DevicesIn returns the entries of one of the [DeviceLists].
func DevicesIn(m *trackingv1.ListDevicesResponse, list string) []*trackingv1.Allowed {
	switch list {
	case "allowed":
		return m.GetDevices()
	case "old-tls":
		return slices.DeleteFunc(slices.Concat(m.GetDevices(), m.GetUnnamed()), func(a *trackingv1.Allowed) bool {
			return !slices.Contains(a.GetSent().GetNeeds(), "tls") || isSilent(a)
		})
	case "silent":
		return slices.DeleteFunc(slices.Concat(m.GetDevices(), m.GetNetworks()), func(a *trackingv1.Allowed) bool { return !isSilent(a) })
	case "unnamed":
		return m.GetUnnamed()
	case "networks":
		return m.GetNetworks()
	}
	return nil
}

func isSilent(a *trackingv1.Allowed) bool {
	return a.GetActivity() == trackingv1.Activity_ACTIVITY_SILENT
}

// SearchDevices returns the part of an answer that fits a search. An IP address or a network finds
// the entries that overlap it. Other text finds those that contain it, in any case.
func SearchDevices(m *trackingv1.ListDevicesResponse, text string) *trackingv1.ListDevicesResponse {
	if text = strings.ToLower(strings.TrimSpace(text)); text == "" {
		return m
	}
	wanted, notRange := directory.ReadClient(text)
	fits := func(addresses []string, texts ...string) bool {
		if notRange != nil {
			return slices.ContainsFunc(append(texts, addresses...), func(s string) bool { return strings.Contains(strings.ToLower(s), text) })
		}
		return slices.ContainsFunc(addresses, func(s string) bool {
			r, err := directory.ParseClientRange(s)
			return err == nil && (r.Contains(wanted.First) || wanted.Contains(r.First))
		})
	}
	among := func(list []*trackingv1.Allowed) []*trackingv1.Allowed {
		return slices.DeleteFunc(slices.Clone(list), func(a *trackingv1.Allowed) bool {
			return !fits(a.GetAddresses(), a.GetName(), a.GetOwner(), a.GetNote(), a.GetSent().GetHello(), a.GetSent().GetSender())
		})
	}
	blocks := map[string]bool{} // by name, because a node that was left out would seem to lack the block
	for _, b := range BlocksOfDevices(m) {
		blocks[strings.ToLower(b.Name)] = fits(b.Networks, b.Name, b.Account)
	}
	return &trackingv1.ListDevicesResponse{
		Devices: among(m.GetDevices()), Networks: among(m.GetNetworks()), Unnamed: among(m.GetUnnamed()),
		Refused: slices.DeleteFunc(slices.Clone(m.GetRefused()), func(c *trackingv1.RefusedClient) bool {
			return !fits([]string{c.GetAddress()}, c.GetDevice(), c.GetHello(), c.GetSender())
		}),
		Blocks:  slices.DeleteFunc(slices.Clone(m.GetBlocks()), func(b *queuev1.ClientBlock) bool { return !blocks[strings.ToLower(b.GetName())] }),
		Nodes:   m.GetNodes(),
		Missing: m.GetMissing(), DefaultVirtualServers: m.GetDefaultVirtualServers(), OtherVirtualServers: m.GetOtherVirtualServers(),
	}
}

// DeviceState says in a few words whether a device or a network is in use.
func DeviceState(a *trackingv1.Allowed) (level, word string) {
	switch {
	case len(a.GetVirtualServers()) == 0:
		return Bad, "cannot relay"
	case a.GetRefused() && a.GetName() != "":
		return Warning, "refused"
	case a.GetActivity() == trackingv1.Activity_ACTIVITY_ACTIVE:
		return Good, "active"
	case isSilent(a):
		return Warning, "silent"
	}
	return Idle, "not known"
}

// LastSent says when the last message came. Without one, it says how far the records reach.
func LastSent(a *trackingv1.Allowed, now time.Time) string {
	switch last, since := a.GetSent().GetLastUnix(), a.GetRecordedSinceUnix(); {
	case last != 0:
		return Ago(last, now)
	case since != 0:
		return "none; records begin " + time.Unix(since, 0).In(now.Location()).Format(time.DateOnly)
	}
	return "-"
}

// Ago writes how long ago a time in seconds since 1970 was.
func Ago(unix int64, now time.Time) string { return RoughSpan(now.Sub(time.Unix(unix, 0))) + " ago" }

// AllowedTable has a row for each entry of one of the [DeviceLists]. The first column has the name
// of a device, or else the address, and the second has the state.
func AllowedTable(list string, entries []*trackingv1.Allowed, now time.Time) Table {
	heads := map[string][3]string{"unnamed": {"UNNAMED ADDRESS", "EHLO NAME", "NETWORK"}, "networks": {"NETWORK", "VIRTUAL SERVERS", "UNNAMED SENDERS"}}
	head := cmp.Or(heads[list], [3]string{"DEVICE", "ADDRESSES", "OWNER"})
	t := NewTable(head[0], "STATE", head[1], head[2], "LAST MAIL", "IN 30 DAYS", "NEEDS").Wide("LAST SENDER", "RELAYS AT", "NOTE")
	for _, a := range entries {
		sent := a.GetSent()
		addresses := Few(a.GetAddresses())
		at := Few(a.GetVirtualServers())
		about := [2]string{addresses, a.GetOwner()}
		switch list {
		case "unnamed":
			about = [2]string{sent.GetHello(), a.GetNetwork()}
		case "networks":
			about = [2]string{at, fmt.Sprint(a.GetSenders())}
		}
		_, state := DeviceState(a)
		t.Add(cmp.Or(a.GetName(), addresses), state, Dash(about[0]), Dash(about[1]), LastSent(a, now), Load(sent.GetMessages(), sent.GetBytes()),
			Dash(strings.Join(sent.GetNeeds(), ", ")), Dash(sent.GetSender()), Dash(at), Dash(a.GetNote()))
	}
	return t
}

// RefusedTable has a row for each refused client.
func RefusedTable(clients []*trackingv1.RefusedClient, now time.Time) Table {
	t := NewTable("REFUSED ADDRESS", "NAME", "LAST", "TIMES", "VIRTUAL SERVER", "REPLY").Wide("SENDER")
	for _, c := range clients {
		t.Add(c.GetAddress(), Dash(cmp.Or(c.GetDevice(), clause("EHLO ", c.GetHello()))), Ago(c.GetLastUnix(), now), Thousands(c.GetCount()),
			c.GetVirtualServer(), c.GetReply(), Dash(c.GetSender()))
	}
	return t
}

// RefusedCures has the cures of the refused clients that have any, each with its command on a line of its own.
func RefusedCures(clients []*trackingv1.RefusedClient) (lines []string) {
	for _, c := range clients {
		if c.GetCure() != "" {
			lines = append(lines, c.GetAddress()+" keeps giving up at TLS handshakes. "+c.GetCure())
		}
		if c.GetCureCommand() != "" {
			lines = append(lines, "  "+c.GetCureCommand())
		}
	}
	return lines
}

// ProposeDevice gives a name for a new device at an address, and the virtual server that the device
// must name, if any. Both come from the client's last refusal or message.
func ProposeDevice(m *trackingv1.ListDevicesResponse, address string) (name, virtualServer string) {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return "", ""
	}
	var hello string
	if i := slices.IndexFunc(m.GetRefused(), func(c *trackingv1.RefusedClient) bool { return c.GetAddress() == ip.String() }); i >= 0 {
		hello = m.GetRefused()[i].GetHello()
		virtualServer = m.GetRefused()[i].GetVirtualServer()
	} else if i := slices.IndexFunc(m.GetUnnamed(), func(a *trackingv1.Allowed) bool { return slices.Contains(a.GetAddresses(), ip.String()) }); i >= 0 {
		hello = m.GetUnnamed()[i].GetSent().GetHello()
		virtualServer = m.GetUnnamed()[i].GetSent().GetVirtualServer()
	}
	if !slices.Contains(m.GetOtherVirtualServers(), virtualServer) {
		virtualServer = ""
	}
	name = directory.DeviceName(hello, ip)
	if slices.ContainsFunc(m.GetDevices(), func(a *trackingv1.Allowed) bool { return strings.EqualFold(a.GetName(), name) }) {
		name = directory.DeviceName("", ip) // devices of one model often give the same name
	}
	return name, virtualServer
}

// IsOwnAddress reports whether a node has recorded an entry as the address of its own container.
func IsOwnAddress(m *trackingv1.ListDevicesResponse, entry string) bool {
	r, err := directory.ParseClientRange(entry)
	if err != nil || r.First != r.Last {
		return false
	}
	address := r.First.String()
	return slices.ContainsFunc(m.GetRefused(), func(c *trackingv1.RefusedClient) bool { return c.GetOwnAddress() && c.GetAddress() == address }) ||
		slices.ContainsFunc(m.GetUnnamed(), func(a *trackingv1.Allowed) bool {
			return a.GetSent().GetOwnAddress() && slices.Contains(a.GetAddresses(), address)
		})
}

// DeviceRemoval says what the removal of a device would do, and what is known of its mail.
func DeviceRemoval(a *trackingv1.Allowed, now time.Time) (lines []string) {
	if sent := a.GetSent(); sent.GetLastUnix() != 0 {
		lines = append(lines, fmt.Sprintf("%s last sent mail %s, and %s in the last 30 days.",
			a.GetName(), Ago(sent.GetLastUnix(), now), syntax.Count(sent.GetMessages(), "message")))
	}
	switch a.GetActivity() {
	case trackingv1.Activity_ACTIVITY_SILENT:
		lines = append(lines, a.GetName()+" has been silent for 90 days or more.")
	case trackingv1.Activity_ACTIVITY_UNKNOWN:
		lines = append(lines, "The records cannot show that "+a.GetName()+" has been silent for 90 days, so it may still be in use.")
	}
	if a.GetNetwork() != "" {
		lines = append(lines, "The entry "+a.GetNetwork()+" of relay.networks covers the device too. The device can relay until that entry is removed.")
	}
	return lines
}
