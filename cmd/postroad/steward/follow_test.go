package steward

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/cmd/postroad/setup/setuptest"
	"github.com/postroad/postroad/store/etcd"
)

// pods returns a start that runs the hook and then a steward, and demands that the hook has given each warning of the steward.
func pods(t *testing.T, d *etcd.Directory) (*steward, setuptest.Start) {
	s := &steward{release: release{name: "relay", namespace: "mail"}, charter: &charter{organization: "example"}}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	return s, func(networks, objects string) string {
		var hook, log strings.Builder
		s.values = valuesWith("smartHost: 192.0.2.1\nrelayNetworks: ["+networks+"]", objects)
		s.log = &hook
		if s.charter.Founded {
			must(s.checkAgainst(t.Context(), d))
		} else {
			must(s.checkValues(t.Context()))
		}
		s.log = &log
		if !s.charter.Founded {
			objs, err := s.values.objects(t.Context(), s.release, "example")
			must(err)
			must(s.storeFirst(t.Context(), d, objs))
			s.charter.Founded = true
		}
		stored, err := storedObjects(t.Context(), d)
		must(err)
		s.charter.Objects, err = s.store(t.Context(), d, stored, false)
		must(err)
		s.charter.Applied = s.values.digest
		for line := range strings.Lines(log.String()) {
			if strings.HasPrefix(line, "Warning") && !strings.Contains(hook.String(), line) {
				t.Errorf("the hook lacks %q:\n%s", line, &hook)
			}
		}
		return log.String()
	}
}

func TestCasesOfContainersAndPods(t *testing.T) {
	setuptest.Run(t, func(t *testing.T, d *etcd.Directory) setuptest.Start {
		_, start := pods(t, d)
		return start
	})
}

func TestDetachedObjectStaysUntilItsValuesChange(t *testing.T) {
	d := setuptest.NewEtcd(t)
	s, start := pods(t, d)
	start("10.1.0.0/16", "")
	setuptest.Detach(t, d, "VirtualServer mx relay.networks=[10.1.1.0/24]")
	s.charter.Objects = nil // as 0.7.0 has left the roster
	if log := start("10.1.0.0/16", ""); !strings.Contains(log, "keeps its patches") || strings.Contains(log, "mx changed") {
		t.Errorf("an upgrade logs:\n%s", log)
	}
	if log := start("10.2.0.0/16", ""); !strings.Contains(log, "by grace") || !strings.Contains(log, "mx changed") {
		t.Errorf("a changed value logs:\n%s", log)
	}
}
