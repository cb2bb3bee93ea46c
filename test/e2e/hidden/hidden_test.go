//go:build integration

// Package hidden checks what the product says about a site that can dial out but cannot be reached, as behind NAT.
// Each test has an organisation that `postroad init` and `postroad join` have made, with default timers.
package hidden

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	code     = "host-hidden"
	patience = 3 * time.Minute
	said     = "The node berlin-1 runs and can dial out, but the routing group paris can connect to none of its ports."
	cure     = "Forward the TCP ports 25 (mail), 691 (link state), 6910 (administration) on the site's router to this host, " +
		"and let berlin-1.example.test lead to the router's outside address"
)

// The tests mostly wait, so all run at once. With t.Parallel only one would run for each processor.
func TestHiddenSites(t *testing.T) {
	var wg sync.WaitGroup
	for name, test := range map[string]func(*testing.T){"BehindNAT": behindNAT, "OtherFaults": otherFaults, "OldNeighbour": oldNeighbour} {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}

type finding struct {
	Code, Result, Object, Text string
	CausedBy                   string `json:"caused_by"`
	Undecided                  bool
}

func doctor(t *testing.T, s *sickhost.Sites, site, flags string) []finding {
	t.Helper()
	r := s.CtlOn(site, "doctor -o json "+flags)
	var answer struct{ Findings []finding }
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil {
		t.Fatalf("%v: %s%s", err, r.Stdout, r.Stderr)
	}
	return answer.Findings
}

// passes waits until the check passes on a site's host. Any warning on the way fails the test.
func passes(t *testing.T, s *sickhost.Sites, site string) {
	t.Helper()
	harness.Eventually(t, patience, func() error {
		found := doctor(t, s, site, "--one --check "+code)
		noWarning(t, found)
		if len(found) != 1 || found[0].Result != "RESULT_PASS" {
			return fmt.Errorf("%s finds %+v", site, found)
		}
		return nil
	})
}

func noWarning(t *testing.T, found []finding) {
	t.Helper()
	for _, f := range found {
		if f.Code == code && f.Result != "RESULT_PASS" && f.Result != "RESULT_SKIP" {
			t.Fatalf("a false warning: %+v", f)
		}
	}
}

func addChannel(t *testing.T, s *sickhost.Sites) *harness.Notices {
	t.Helper()
	channel := &harness.Notices{}
	address := s.Address("spare") + ":8080"
	l, err := s.Machine("spare").Listen(t.Context(), "tcp", address)
	harness.Must(t, err)
	server := &http.Server{Handler: channel}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	for _, site := range s.Names() {
		s.Machine(site).Write(t, "/etc/postroad/hook.url", "http://"+address+"/")
	}
	s.Machine("paris").Run(t, "{kind: Channel, name: hook, spec: {type: webhook, urlFile: /etc/postroad/hook.url}}", "postroadctl apply -f -").OK(t)
	return channel
}

func behindNAT(t *testing.T) {
	s := sickhost.NewSites(t, sickhost.Plan{Name: "nat", Hidden: "berlin"})
	harness.Has(t, harness.OneLine(s.Printed("berlin")), code, said, cure, "VPN", "Fix what doctor has found")
	channel := addChannel(t, s)
	harness.Shows(t, patience, func() string { return s.CtlOn("paris", "route explain scan@branch.test").Stdout }, "spare")
	s.Send("paris", "scan@branch.test", 1000)

	for _, site := range s.Names() {
		harness.Eventually(t, patience, func() error {
			found := doctor(t, s, site, "")
			causes := slices.DeleteFunc(slices.Clone(found), func(f finding) bool {
				return f.Result == "RESULT_PASS" || f.Result == "RESULT_SKIP" || f.CausedBy != ""
			})
			ofBerlin := slices.DeleteFunc(causes, func(f finding) bool { return !strings.Contains(f.Object, "berlin") && f.Code != "network-partition" })
			if len(ofBerlin) != 1 || ofBerlin[0].Code != code {
				return fmt.Errorf("%s names the causes %+v", site, ofBerlin)
			}
			return nil
		})
		harness.Eventually(t, patience, func() error {
			r := s.CtlOn(site, "status")
			r.Stdout = harness.OneLine(r.Stdout)
			return r.Says(1, "can dial out")
		})
	}
	harness.Eventually(t, patience, func() error {
		if !slices.ContainsFunc(channel.Standing(), func(n harness.Notice) bool { return n.Code == code && n.Object == "Server/berlin-1" }) {
			return fmt.Errorf("the notices are %+v", channel.All())
		}
		return nil
	})
	if got := s.Arrivals(); len(got) > 0 {
		t.Fatalf("mail has crossed the NAT router: %v", got)
	}

	s.Hide("berlin", 25, 691, 6910)
	passes(t, s, "berlin")
	passes(t, s, "paris")
	harness.Eventually(t, patience, func() error {
		if len(s.Spare.Record().Arrivals["scan"]) != 1 {
			return fmt.Errorf("the arrivals are %v", s.Arrivals())
		}
		return nil
	})
}

func otherFaults(t *testing.T) {
	s := sickhost.NewSites(t, sickhost.Plan{Name: "other"})
	if strings.Contains(s.Printed("berlin"), "can dial out") {
		t.Errorf("join warns on a sound line:\n%s", s.Printed("berlin"))
	}
	for _, path := range []wan.Path{{Delay: 400 * time.Millisecond, Rate: wan.Mbit}, {Except: []uint16{25}}} {
		s.Network.Between("paris", "berlin", path)
		passes(t, s, "berlin")
		passes(t, s, "paris")
	}

	// Paris still has its stream of link state when the first doctor begins.
	s.SetPaths(sickhost.Near)
	s.Machine("berlin").Unplugged.Store(true)
	harness.Eventually(t, patience, func() error {
		found := doctor(t, s, "paris", "--check network-partition,"+code)
		noWarning(t, found)
		if found[0].Code != "network-partition" || found[0].Result != "RESULT_FAIL" {
			return fmt.Errorf("doctor finds %+v", found)
		}
		return nil
	})
	s.Machine("berlin").Unplugged.Store(false)
}

// A neighbour of the previous release tests the ports of a host, and reports when they are closed.
func oldNeighbour(t *testing.T) {
	s := sickhost.NewSites(t, sickhost.Plan{Name: "old", Previous: "berlin"})
	passes(t, s, "paris")
	s.Hide("paris", 2379)
	harness.Eventually(t, patience, func() error {
		found := doctor(t, s, "paris", "--one --check "+code)
		if len(found) != 1 || found[0].Undecided || !strings.Contains(found[0].Text, "The node paris-1 runs and can dial out") {
			return fmt.Errorf("doctor finds %+v", found)
		}
		return nil
	})
}
