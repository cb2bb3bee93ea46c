package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestOnePortBetweenNeighboursIsEnough(t *testing.T) {
	t.Parallel()
	for _, port := range []string{"691", "25"} {
		t.Run(port, func(t *testing.T) {
			n := newNetwork(t, connectorsOnly(t, port))
			n.nodes["inner"].SetLinkState(nil) // A node that has just started has only its catalog.
			for _, name := range []string{"inner", "dmz"} {
				n.reaches(n.nodes[name].DialEtcd, member, "etcd")
				n.reaches(n.nodes[name].DialIssuer, "hub.test:6910", "issuer")
			}
			n.reaches(n.nodes["rome"].DialAdmin, "dmz.test:6910", "dmz")
			if via := n.nodes["rome"].Via("dmz"); via != "hub" {
				t.Errorf("rome reaches dmz via %q", via)
			}
		})
	}
}

func TestNothingIsForwardedWithoutAFirewall(t *testing.T) {
	n := newNetwork(t, allowAll)
	rome := n.nodes["rome"]
	for _, delay := range []time.Duration{0, 4 * headStart} {
		n.change(func() { n.delay = delay })
		if _, forwarded := n.reaches(rome.DialAdmin, "inner.test:6910", "inner").(*hop); forwarded || rome.Via("inner") != "" {
			t.Errorf("a connection is forwarded on a line with a round trip of %v", delay)
		}
	}
}

func TestABlockedPathIsRememberedAndProbedRarely(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	rome := n.nodes["rome"]
	conn := n.reaches(rome.DialAdmin, "hub.test:6910", "hub")
	before := n.count("rome hub.test:6910")
	n.reaches(rome.DialAdmin, "hub.test:6910", "hub")
	if after := n.count("rome hub.test:6910"); after != before {
		t.Errorf("the blocked path was tried %d more times", after-before)
	}
	now, probes := time.Now(), 0
	for r := (route{changed: now, probed: now}); now.Sub(r.changed) < time.Hour; now = now.Add(time.Second) {
		if r.probeDue(now) {
			r.probed = now
			probes++
		}
	}
	if probes != 11 {
		t.Errorf("%d probes in the first hour", probes)
	}

	n.change(func() { n.allows = allowAll })
	rome.maintain(now)
	n.eventually("the probe finds the path open", func() bool { return rome.Via("hub") == "" })
	rome.maintain(now)
	n.ends(conn)
}

func TestFailoverBeforeLinkStateNotices(t *testing.T) {
	usual := connectorsOnly(t, "691")
	n := newNetwork(t, usual)
	for dead, other := range map[string]string{"oslo-1": "oslo-2", "oslo-2": "oslo-1"} {
		n.change(func() {
			n.allows = func(from, to, port string) bool { return from != dead && to != dead && usual(from, to, port) }
		})
		if via := n.reaches(n.nodes["inner"].DialEtcd, member, "etcd").(*hop).via; via != other {
			t.Errorf("without %s, the stream goes via %s", dead, via)
		}
	}
}

func TestAStoppedServiceIsReportedAsRefused(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	n.reaches(n.nodes["rome"].DialEtcd, member, "etcd")
	n.change(func() { n.allows, n.listeners[member] = allowAll, nil })
	for _, name := range []string{"rome", "oslo-1"} {
		if _, err := n.nodes[name].DialEtcd(t.Context(), member); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOneDirectionIsEnough(t *testing.T) {
	usual := connectorsOnly(t, "25")
	n := newNetwork(t, func(from, to, port string) bool { return to != "rome" && usual(from, to, port) })
	hub, k := n.nodes["hub"], new(linkstatev1.Keepalive)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _, _ = hub.DialAdmin(ctx, "rome.test:6910") }()
	n.eventually("the hub asks for callbacks", func() bool { hub.Tell(guid("rome"), k); return k.GetWantsCallbacks() })
	n.nodes["rome"].Hear(guid("hub"), k)
	for range 2 * idleCallbacks {
		n.reaches(n.nodes["oslo-1"].DialAdmin, "rome.test:6910", "rome").Close()
	}
}

func TestANodeWithoutTheSettingCatchesUp(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	with := func(conf *directory.Configuration) *Forwarder {
		c := n.nodes["rome"].cfg
		c.Configuration = func() *directory.Configuration { return conf }
		c.Seeds = func() []Neighbour { return Forwarders(n.conf.Load(), "rome") }
		return New(c)
	}
	empty, _ := directory.NewConfiguration(0, nil)
	n.reaches(with(empty).DialEtcd, member, "etcd")

	stale := with(configuration(t, "forwarding: true", ""))
	stale.SetLinkState(downList{})
	if list := stale.nextHops(&forwardv1.Open{Service: etcd, Name: member}); len(list) > 0 {
		t.Errorf("with forwarding off, the node asks %v", list)
	}
	stale.Hear(guid("hub"), &linkstatev1.Keepalive{Forwards: true})
	n.reaches(stale.DialEtcd, member, "etcd")
}

func TestPaths(t *testing.T) {
	n := newNetwork(t, allowAll)
	for name, c := range map[string]struct {
		from, to, off string
		down          downList
		detoured      bool
		want          []string
	}{
		"both bridgeheads":          {from: "inner", to: "rome", want: []string{"oslo-1", "oslo-2"}},
		"one is down":               {from: "inner", to: "rome", down: downList{"oslo-1"}, want: []string{"oslo-2"}},
		"one does not forward":      {from: "inner", to: "rome", off: "oslo-2", want: []string{"oslo-1"}},
		"the hub is down":           {from: "inner", to: "rome", down: downList{"hub"}},
		"no contact at all":         {from: "rome", to: "inner", down: downList{"hub"}, want: []string{"hub"}},
		"not through the perimeter": {from: "oslo-1", to: "far"},
		"a detour":                  {from: "hub", to: "oslo-1", want: []string{"oslo-1", "oslo-2"}},
		"no second detour":          {from: "hub", to: "oslo-1", detoured: true, want: []string{"oslo-1"}},
	} {
		f := New(n.nodes[c.from].cfg)
		f.SetLinkState(c.down)
		f.Hear(guid(c.off), &linkstatev1.Keepalive{})
		var got []string
		for _, next := range f.nextHops(&forwardv1.Open{Service: admin, Name: c.to, Detoured: c.detoured}) {
			got = append(got, next.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTheGraphIsBuiltOnceForEachConfiguration(t *testing.T) {
	f, conf := New(Config{}), configuration(t)
	if n := testing.AllocsPerRun(2, func() { f.graphOf(conf) }); n > 0 {
		t.Errorf("%.0f allocations for the same configuration", n)
	}
	if got := f.graphOf(new(directory.Configuration)).Neighbours("hub"); len(got) > 0 {
		t.Errorf("an empty configuration has the neighbours %v", got)
	}
}

func TestCredentialsAreChecked(t *testing.T) {
	n := newNetwork(t, allowAll)
	toIssuer, token := &forwardv1.Open{Service: issuer}, []byte("good")
	n.refuses("rome", nil, toIssuer, errUnproven)
	n.refuses("rome", nil, &forwardv1.Open{Service: issuer, Applicant: true, Path: []string{"new", "hub"}}, errUnproven)
	n.refuses("rome", identity{n.ca.Identity(trust.RoleAdmin, "hub")}, toIssuer, errUnproven)
	n.refuses("rome", nil, &forwardv1.Open{Service: etcd, Name: member, TokenProof: token}, errApplicant)
	n.reaches(n.entering(nil, &forwardv1.Open{Service: issuer, TokenProof: token}), "inner", "issuer")

	dmz, oslo := n.nodes["dmz"].cfg.Identity, n.nodes["oslo-1"].cfg.Identity
	relayed := func(origin Identity, path ...string) *forwardv1.Open {
		return &forwardv1.Open{Service: admin, Name: "hub", Path: path, OriginChain: origin.Certificate().Certificate}
	}
	n.refuses("hub", oslo, relayed(dmz, "dmz", "oslo-1"), errPerimeter)
	n.refuses("hub", dmz, relayed(oslo, "oslo-1", "dmz"), errNoForwarder)
}

func TestRevocationEndsStreamsAtEveryHop(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	for origin, informed := range map[string]string{"dmz": "oslo-1", "inner": "hub"} {
		id := n.nodes[origin].cfg.Identity
		conn := n.reaches(n.nodes[origin].DialEtcd, member, "etcd")
		record := trust.Record{Withdrawn: []trust.Withdrawal{{Key: trust.KeyOf(id.Certificate().Leaf), At: time.Now()}}}
		if _, err := n.nodes[informed].cfg.Identity.(identity).Learn(record); err != nil {
			t.Fatal(err)
		}
		n.ends(conn)
		n.refuses("oslo-1", id, &forwardv1.Open{Service: issuer, TokenProof: []byte("good")}, errRevoked)
	}
}

func TestSwitchingOffEndsStreams(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	conn := n.reaches(n.nodes["rome"].DialEtcd, member, "etcd")
	n.conf.Store(configuration(t, "forwarding: true", ""))
	now := time.Now()
	n.nodes["hub"].maintain(now)
	n.refuses("hub", n.nodes["rome"].cfg.Identity, &forwardv1.Open{Service: issuer}, errNotOffered)

	// The branch learns of the change through this stream.
	const change = "forwarding is off"
	got := make([]byte, len(change))
	_, _ = io.WriteString(conn, change)
	if _, err := io.ReadFull(conn, got); err != nil {
		t.Fatalf("the stream has ended before it could carry the change: %v", err)
	}
	n.nodes["hub"].maintain(now.Add(offGrace))
	n.ends(conn)
}

func TestADeletedServerGetsNoGrace(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	conn := n.reaches(n.nodes["rome"].DialEtcd, member, "etcd")
	n.conf.Store(configuration(t, "forwarding: true", "", "name: rome,", "name: milan,"))
	n.nodes["hub"].maintain(time.Now())
	n.ends(conn)
}

// Bound on the streams that a node forwards, for one origin and for all.
func TestStreamsAreBounded(t *testing.T) {
	n := newNetwork(t, allowAll)
	open := &forwardv1.Open{Service: etcd, Name: member}
	var closeOne func() error
	for _, origin := range []string{"rome", "oslo-1"} {
		id := n.nodes[origin].cfg.Identity
		for range 6 {
			closeOne = n.reaches(n.entering(id, open), "hub", "etcd").Close
		}
		n.refuses("hub", id, open, errBusy)
	}
	third := n.nodes["oslo-2"].cfg.Identity
	n.refuses("hub", third, open, errBusy)
	_ = closeOne()
	n.eventually("there is room again", func() bool { _, err := n.entering(third, open)(t.Context(), "hub"); return err == nil })
}

func TestAdminStreamsLeaveRoomForEtcdAndRenewals(t *testing.T) {
	n := newNetwork(t, allowAll)
	open, rome := &forwardv1.Open{Service: admin, Name: "hub"}, n.identityOf("rome")
	var closeOne func() error
	for _, origin := range slices.Repeat([]string{"inner", "oslo-1", "oslo-2"}, 3) {
		closeOne = n.reaches(n.entering(n.identityOf(origin), open), "hub", "hub").Close
	}
	n.refuses("hub", rome, open, errBusy)
	n.reaches(n.entering(rome, &forwardv1.Open{Service: etcd, Name: member}), "hub", "etcd")
	n.reaches(n.entering(rome, &forwardv1.Open{Service: issuer}), "hub", "issuer")
	_ = closeOne()
	n.eventually("there is room again", func() bool { _, err := n.entering(rome, open)(t.Context(), "hub"); return err == nil })
}

func TestATokenDoesNotBlockRenewalsAtAnyHop(t *testing.T) {
	n := newNetwork(t, allowAll)
	join := &forwardv1.Open{Service: issuer, TokenProof: []byte("good")}
	for range 4 {
		n.reaches(n.entering(identity{n.ca.Identity(trust.RoleAdmin, "other")}, join), "rome", "issuer")
	}
	n.refuses("rome", nil, join, errBusy)
	n.reaches(n.entering(identity{n.ca.Identity(trust.RoleMember, "new")}, &forwardv1.Open{Service: issuer}), "rome", "issuer")
}

func TestACommandReachesOthersThroughItsOwnNode(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	n.reaches(n.entering(n.identityOf("hub"), &forwardv1.Open{Service: admin, Name: "inner"}), "hub", "inner")
}

// countedLinks counts the questions about neighbours, none of which is connected.
type countedLinks struct{ asked *int }

func (countedLinks) Table() *linkstate.Table { return nil }

func (c countedLinks) Heard(mail.GUID) time.Time {
	*c.asked++
	return time.Time{}
}

// A command dials every node, so the work for one dial must not grow with the sites.
func TestAPathIsChosenWithoutVisitingAllSites(t *testing.T) {
	sites := "{kind: Organization"
	for i := range 200 {
		sites = fmt.Sprintf(`{kind: RoutingGroup, name: g%[1]d}
{kind: Server, name: s%[1]d, spec: {routingGroup: g%[1]d, fqdn: s%[1]d.test}}
{kind: RoutingGroupConnector, name: to%[1]d, spec: {sourceGroup: g-hub, targetGroup: g%[1]d}}
%s`, i, sites)
	}
	conf := configuration(t, "{kind: Organization", strings.ReplaceAll(sites, "\n", "\n---\n"))
	for self, want := range map[string]string{"hub": "s7", "rome": "hub"} {
		asked := 0
		f := New(Config{Self: self, Identity: identity{}, Configuration: func() *directory.Configuration { return conf }})
		f.SetLinkState(countedLinks{&asked})
		choose := func() {
			if got := f.nextHops(&forwardv1.Open{Service: admin, Name: "s7"}); len(got) != 1 || got[0].Name != want {
				t.Errorf("%s asks %v", self, got)
			}
		}
		if n := testing.AllocsPerRun(1, choose); n > 20 || asked > 10 {
			t.Errorf("%s: %.0f allocations, and %d questions to link state", self, n, asked)
		}
	}
}
