package directory

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"go4.org/netipx"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// AccessWarnings says where changes close a listener, or give more clients or senders a right. The lines of
// a diff do not show that, because defaults, presets and shared ports take part. The stored objects may be those
// before or after the changes. A new server gets a warning only for addresses that could relay nowhere before.
func AccessWarnings(stored []*Object, changes []Change) []Problem {
	var emptied []Problem
	var relevant []Change
	for _, ch := range changes {
		emptied = append(emptied, emptiedLists(ch)...)
		if slices.Contains([]string{KindServer, KindVirtualServer, KindDevice}, ch.Key().Kind) && ch.Before != ch.After {
			relevant = append(relevant, ch)
		}
	}
	return slices.Concat(listenerWarnings(stored, relevant), Summarize(sortProblems(emptied)), sendAsWarnings(stored, changes))
}

// accessChange is a warning without its servers, so that a virtual server of a routing group gets it once.
type accessChange struct{ virtualServer, text string }

func listenerWarnings(stored []*Object, changes []Change) (warnings []Problem) {
	if len(changes) == 0 {
		return nil
	}
	before := map[Key]*Object{}
	for _, o := range stored {
		before[KeyOf(o)] = o
	}
	for _, ch := range changes {
		before[ch.Key()] = ch.Before
	}
	after := afterChanges(before, changes)
	was, is := portsByServer(afterChanges(before, nil)), portsByServer(after)
	servers := map[accessChange][]string{}
	anywhere := sync.OnceValue(func() trust {
		var all []trust
		distinct := map[portsID]ports{}
		for _, p := range was {
			distinct[p.id()] = p
		}
		for _, p := range distinct {
			all = append(all, p.trusted()...)
		}
		return sumTrust(all)
	})
	// A Server decides whether its virtual servers take devices.
	devicesChange := slices.ContainsFunc(changes, func(ch Change) bool {
		return ch.Key().Kind == KindDevice || Exposed(ch.Before.GetServer()) != Exposed(ch.After.GetServer())
	})
	reviews := portReviews{}
	for _, o := range after {
		key := KeyOf(o)
		old, next := was[key.Name], is[key.Name]
		var all []accessChange
		switch {
		case o.GetServer() == nil || Leaves(o.GetServer()):
		case before[key] == nil && len(was) == 0: // the first configuration has nothing to compare with
		case before[key] == nil:
			all = relayOpenings(anywhere(), next)
		case devicesChange || !old.equal(next):
			all = reviews.of(old, next)
		}
		for _, found := range all {
			servers[found] = append(servers[found], key.Name)
		}
	}
	for _, found := range slices.SortedFunc(maps.Keys(servers), func(a, b accessChange) int { return strings.Compare(a.text, b.text) }) {
		warnings = append(warnings, Problem{KindVirtualServer, found.virtualServer, "",
			fmt.Sprintf("on %s, this change %s", firstFew(slices.Compact(servers[found])), found.text)})
	}
	return sortProblems(warnings)
}

// ports are the virtual servers of one server, with their presets applied.
type ports []VirtualServer

func portsByServer(objs []*Object) map[string]ports {
	var devices []Device
	servers := map[string]*directoryv1.Server{}
	for _, o := range objs {
		if d := o.GetDevice(); d != nil {
			devices = append(devices, entry(GUID{}, o, d))
		} else if s := o.GetServer(); s != nil {
			servers[KeyOf(o).Name] = s
		}
	}
	byServer := map[string]ports{}
	for _, o := range Listeners(objs) {
		v := WithPreset(o.GetVirtualServer())
		byServer[v.GetServer()] = append(byServer[v.GetServer()], VirtualServer{Name: KeyOf(o).Name, Spec: v})
	}
	index := newDeviceIndex(devices)
	for _, list := range byServer {
		grantDevices(list, index, func(name string) *directoryv1.Server { return servers[name] })
	}
	return byServer
}

// portsID is the same for the servers of one configuration that give the same access, as those of a routing group do.
type portsID [sha256.Size]byte

func (p ports) id() portsID {
	sum := sha256.New()
	for _, v := range p {
		spec := proto.CloneOf(v.Spec)
		spec.Server = ""
		encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(spec) // it has been decoded
		sum.Write(fmt.Appendln(nil, v.Name, v.Devices != nil && v.Devices.byDefault, len(encoded)))
		sum.Write(encoded)
	}
	return portsID(sum.Sum(nil))
}

// portReviews caches the review of a server by its ports before and after a change.
type portReviews map[[2]portsID][]accessChange

func (r portReviews) of(old, next ports) []accessChange {
	key := [2]portsID{old.id(), next.id()}
	if _, done := r[key]; !done {
		r[key] = slices.Concat(closings(old, next), openings(old, next), relayOpenings(sumTrust(old.trusted()), next))
	}
	return r[key]
}

func (p ports) equal(other ports) bool {
	return slices.EqualFunc(p, other, func(a, b VirtualServer) bool { return proto.Equal(a.Spec, b.Spec) })
}

// named returns the virtual server with a name, or nil.
func (p ports) named(name string) *directoryv1.VirtualServer {
	if i := slices.IndexFunc(p, func(v VirtualServer) bool { return v.Name == name }); i >= 0 {
		return p[i].Spec
	}
	return nil
}

// grant has the addresses that may connect, that may send without signing in, and that may relay without it.
// Devices and the clients that only a host name lets in are not among them.
type grant struct {
	listens              bool
	connect, send, relay *netipx.IPSet
}

// grants returns what each virtual server allows at a binding. The chooser decides which clients it gets.
func (p ports) grants(binding string) []grant {
	chooser := NewChooser(p)
	local := localAddress(ParseBinding(binding))
	chosen := make([]netipx.IPSetBuilder, len(p))
	for _, e := range slices.Backward(chooser.entries) { // a narrower entry takes its clients from the wider ones
		if !chooser.Listens(e.owner, local) {
			continue
		}
		clients := everybody()
		if e.text != "" {
			var b netipx.IPSetBuilder
			b.AddRange(netipx.IPRangeFrom(e.First, e.Last))
			clients = built(&b)
		}
		for i := range chosen {
			if i == e.owner {
				chosen[i].AddSet(clients)
			} else {
				chosen[i].RemoveSet(clients)
			}
		}
	}
	all := make([]grant, len(p))
	for i, v := range p {
		all[i] = grant{false, setOf(), setOf(), setOf()}
		if runs(v) && chooser.Listens(i, local) {
			all[i] = grantOf(v.Spec, built(&chosen[i]))
		}
	}
	return all
}

func grantOf(v *directoryv1.VirtualServer, chosen *netipx.IPSet) grant {
	g := grant{true, common(chosen, admitted(v)), setOf(), setOf()}
	if cc := v.GetConnectionControl(); !cc.GetOnly() {
		g.connect = without(g.connect, setOf(cc.GetNetworks()...))
	}
	if v.GetAuthentication().GetRequired() {
		return g
	}
	g.relay = relayClients(VirtualServer{Spec: v}, g.connect)
	g.send = g.connect
	if v.GetRelay().GetOnly() {
		g.send = g.relay
	}
	return g
}

// sum returns what several virtual servers allow together.
func sum(grants []grant) grant {
	var connect, send, relay netipx.IPSetBuilder
	listens := false
	for _, g := range grants {
		listens = listens || g.listens
		connect.AddSet(g.connect)
		send.AddSet(g.send)
		relay.AddSet(g.relay)
	}
	return grant{listens, built(&connect), built(&send), built(&relay)}
}

// closings finds the bindings at which nothing listens any more, or only a virtual server for a few clients.
func closings(before, after ports) (found []accessChange) {
	for i, v := range before {
		if !runs(v) {
			continue
		}
		for _, b := range Bindings(v.Spec) {
			switch now := sum(after.grants(b)); {
			case !now.listens:
				found = append(found, accessChange{v.Name, "closes the listener " + b + after.remainder(b)})
			case MuchOfTheInternet(before.grants(b)[i].connect) && !MuchOfTheInternet(now.connect):
				found = append(found, accessChange{v.Name, "closes the listener " + b + " to all but the listed clients"})
			}
		}
		for _, b := range v.Spec.GetApi().GetBindings() {
			if !after.servesAPI(b) {
				found = append(found, accessChange{v.Name, "closes the listener " + b + " of the HTTP API"})
			}
		}
	}
	return found
}

// remainder names the single addresses on which the port of a closed binding stays open.
func (p ports) remainder(closed string) string {
	var open []string
	for _, v := range p {
		for _, b := range Bindings(v.Spec) {
			if runs(v) && SharedBinding([]string{b}, []string{closed}) != "" {
				open = append(open, b)
			}
		}
	}
	if len(open) == 0 {
		return ""
	}
	return ", except on " + firstFew(open)
}

func (p ports) servesAPI(binding string) bool {
	local := localAddress(ParseBinding(binding))
	return slices.ContainsFunc(p, func(v VirtualServer) bool {
		return runs(v) && slices.ContainsFunc(v.Spec.GetApi().GetBindings(), func(b string) bool { return Overlap(ParseBinding(b), local) })
	})
}

// openings finds the clients that gain a right, apart from those of [relayOpenings].
func openings(before, after ports) (found []accessChange) {
	for i, v := range after {
		say := func(gained, all *netipx.IPSet, right string) {
			if len(gained.Ranges()) > 0 {
				found = append(found, accessChange{v.Name, "lets " + clientsText(gained, all) + " " + right})
			}
		}
		for _, b := range Bindings(v.Spec) {
			was, is := sum(before.grants(b)), after.grants(b)[i]
			if was.listens || before.named(v.Name) != nil { // that a new virtual server opens its port surprises nobody
				say(without(is.connect, was.connect), is.connect, "connect to "+b)
			}
			say(common(without(without(is.send, was.send), is.relay), was.connect), is.send, "send mail to "+b+" without signing in")
		}
		found = append(found, namedOpenings(before, v)...)
	}
	return found
}

// namedOpenings finds the clients that gain a right by their host names.
func namedOpenings(before ports, v VirtualServer) (found []accessChange) {
	if !runs(v) {
		return nil
	}
	old := before.named(v.Name)
	say := func(domains, known []string, right string) {
		if domains = slices.DeleteFunc(slices.Clone(domains), func(d string) bool { return slices.Contains(known, d) }); len(domains) > 0 {
			found = append(found, accessChange{v.Name, "lets the hosts in " + firstFew(domains) + " " + right})
		}
	}
	const relay = "relay without signing in"
	switch was, is := old.GetRelay(), v.Spec.GetRelay(); {
	case !is.GetAllExcept():
		say(is.GetDomains(), was.GetDomains(), relay)
	case was.GetAllExcept():
		say(was.GetDomains(), is.GetDomains(), relay)
	}
	switch was, is := old.GetConnectionControl(), v.Spec.GetConnectionControl(); {
	case was.GetOnly() && is.GetOnly():
		say(is.GetDomains(), was.GetDomains(), "connect")
	case !was.GetOnly() && !is.GetOnly():
		say(was.GetDomains(), is.GetDomains(), "connect")
	}
	return found
}

// clientsText names the clients that gain a right. all are the clients that then have it.
func clientsText(gained, all *netipx.IPSet) string {
	switch {
	case all.Equal(everybody()) && MuchOfTheInternet(gained):
		return "all clients"
	case MuchOfTheInternet(gained):
		return "clients all over the Internet"
	}
	var texts []string
	for _, r := range gained.Ranges() {
		if p, ok := r.Prefix(); !ok {
			texts = append(texts, r.String())
		} else if p.IsSingleIP() {
			texts = append(texts, p.Addr().String())
		} else {
			texts = append(texts, p.String())
		}
	}
	return firstFew(texts)
}

// firstFew names at most four entries of a list.
func firstFew(list []string) string {
	if len(list) > 4 {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:3], ", "), len(list)-3)
	}
	return strings.Join(list, ", ")
}

// localAddress returns an address at which connections to a binding arrive. For a binding on all addresses,
// it stands for the host's addresses that no other binding names.
func localAddress(binding netip.AddrPort) netip.AddrPort {
	if binding.Addr().IsValid() {
		return binding
	}
	return netip.AddrPortFrom(netip.IPv6Unspecified(), binding.Port())
}

func everybody() *netipx.IPSet { return setOf("0.0.0.0/0", "::/0") }

func common(a, b *netipx.IPSet) *netipx.IPSet {
	var set netipx.IPSetBuilder
	set.AddSet(a)
	set.Intersect(b)
	return built(&set)
}

func without(a, b *netipx.IPSet) *netipx.IPSet {
	var set netipx.IPSetBuilder
	set.AddSet(a)
	set.RemoveSet(b)
	return built(&set)
}
