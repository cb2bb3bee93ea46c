//go:build integration

package firewalls

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const athens, berlin = "athens-1", "berlin-1"

func TestBranchesReachOnlyTheHub(t *testing.T) {
	t.Parallel()
	o := newOrganization(t, athens, berlin)
	o.network.Between("athens", "zurich", connectorPorts())
	o.network.Between("berlin", "zurich", connectorPorts())
	o.network.Between("athens", "berlin", blocked())
	o.join("--connect zurich", athens, berlin)

	t.Log("a branch answers for the whole cluster, and changes the configuration")
	o.awaitHealthy(hub, athens, berlin)
	o.awaitVia(athens, berlin, hub)
	o.await(athens, "node list", "VIA")
	o.await(athens, "status")
	o.await(athens, "probe")
	o.await(athens, "doctor --restart --may-stop "+berlin)
	o.addMailbox(athens, "bob", berlin)
	o.await(athens, "track follow "+o.deliver(athens, "bob", berlin), athens, hub, berlin, "DELIVER")
	o.renew(hub, athens, berlin)

	t.Log("the hub reboots, and a branch takes over the alerts")
	alerts := o.addChannel()
	o.powerOff(hub)
	o.eventually(func() error { return reportedDown(alerts.Standing(), hub) })
	o.start(hub)
	o.awaitHealthy(hub, athens, berlin)
	o.eventually(func() error {
		if open := hostAlerts(alerts.Standing()); len(open) > 0 {
			return fmt.Errorf("all hosts run, but these alerts are open: %+v", open)
		}
		return nil
	})
	o.eventually(func() error {
		if o.sendsAlerts(athens) == o.sendsAlerts(berlin) || o.sendsAlerts(hub) {
			return errors.New("want one branch as the only sender of alerts")
		}
		return nil
	})

	t.Log("the other branch dies")
	other := berlin
	if o.sendsAlerts(berlin) {
		other = athens
	}
	o.powerOff(other)
	o.eventually(func() error { return reportedDown(alerts.Standing(), other) })
}

// addChannel sends the alerts to the pager.
func (o *organization) addChannel() *harness.Notices {
	o.Helper()
	alerts := &harness.Notices{}
	l, err := o.hosts[pager].Listen(o.Context(), "tcp", ":8080")
	harness.Must(o, err)
	server := &http.Server{Handler: alerts}
	go server.Serve(l)
	o.Cleanup(func() { server.Close() })
	for _, h := range o.hosts {
		h.Write(o, "/etc/postroad/pager.url", "http://"+o.hosts[pager].Addr.String()+":8080/")
	}
	o.apply(hub, "{kind: Channel, name: pager, spec: {type: webhook, urlFile: /etc/postroad/pager.url}}")
	return alerts
}

func (o *organization) sendsAlerts(name string) bool {
	log := o.running[name].Output()
	return strings.Count(log, "notice_sender_began") > strings.Count(log, "notice_sender_ended")
}

// hostAlerts keeps the alerts that say that a host or its node does not answer.
func hostAlerts(all []harness.Notice) []harness.Notice {
	return slices.DeleteFunc(all, func(n harness.Notice) bool { return n.Code != "network-partition" && n.Code != "node-silent" })
}

func reportedDown(open []harness.Notice, name string) error {
	for _, n := range hostAlerts(slices.Clone(open)) {
		if slices.Contains(n.Nodes, name) {
			return nil
		}
	}
	return fmt.Errorf("no alert says that %s is down: %+v", name, open)
}
