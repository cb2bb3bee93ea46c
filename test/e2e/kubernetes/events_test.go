//go:build cluster

package kubernetes

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// undisturbed runs an event under steady mail. No client may be refused, and no message may be lost.
func (r *release) undisturbed(title string, event func()) {
	r.Helper()
	r.Log(time.Now().UTC().Format(time.TimeOnly), title)
	tr := startTraffic(r.T, r.serviceAt(name, "25"))
	event()
	r.settle()
	r.checkMail(tr)
	if len(tr.refused) > 0 {
		r.Errorf("%s: %d clients were refused:\n%v", title, len(tr.refused), tr.refused)
	}
	r.checkOrganization()
}

// holdMail stops the smart host, and gives each pod a message that has to wait.
func (r *release) holdMail() (subjects []string) {
	r.Helper()
	r.smartHost.down.Store(true)
	for _, p := range r.pods() {
		subject := fmt.Sprintf("%d@%s", time.Now().UnixMicro(), p.Metadata.Name)
		harness.Must(r, send(p.at("smtp"), subject))
		subjects = append(subjects, subject)
	}
	return subjects
}

// releaseMail starts the smart host, and waits for the messages of holdMail.
func (r *release) releaseMail(subjects []string) {
	r.Helper()
	r.smartHost.down.Store(false)
	r.ctl(podName(0), "queue", "retry").OK(r)
	for _, subject := range subjects {
		r.receives(subject)
	}
}

// withWaitingMail is undisturbed with a smart host that is down until the pods have settled.
func (r *release) withWaitingMail(title string, event func()) {
	r.Helper()
	subjects := r.holdMail()
	r.undisturbed(title, event)
	for _, subject := range subjects {
		if n := r.smartHost.count(subject); n != 1 {
			r.Errorf("%s: the waiting message %s has arrived %d times", title, subject, n)
		}
	}
}

// Three pods form one organisation. The first pod and another one lose their volumes while mail waits.
func TestLostVolumes(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(3)
	r.checkOrganization()
	r.withWaitingMail("the first pod loses its volume", func() { r.loseVolume(podName(0)) })
	r.withWaitingMail("another pod loses its volume", func() { r.loseVolume(podName(2)) })
	r.watcher.reportTimes()
}

// Waiting mail follows each change of replicas while the smart host is down, also after a pause.
func TestScaling(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(3)
	for _, replicas := range []int{2, 5, 1, 3} {
		r.withWaitingMail(fmt.Sprintf("%d pods become %d", r.replicas, replicas), func() { r.scale(replicas) })
	}

	t.Log("three pods pause, and only one returns")
	subjects := r.holdMail()
	r.scale(0)
	r.settle()
	r.scale(1)
	r.settle()
	r.releaseMail(subjects)
	r.checkOrganization()
}

// All pods follow new relay networks without a restart. A rolling update refuses no client.
func TestUpdates(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(3)
	first := r.uids()

	t.Log("the relay networks change")
	r.values["relayNetworks"] = []string{"203.0.113.0/24"}
	r.upgrade()
	r.settle()
	for name, p := range r.pods() {
		refusal, is := errors.AsType[*smtp.SMTPError](send(p.at("smtp"), "refused@example.test"))
		if !is || refusal.Temporary() {
			t.Errorf("%s does not refuse a client outside the relay networks: %v", name, refusal)
		}
	}
	r.values["relayNetworks"] = ownNetworks()
	r.upgrade()
	r.settle()
	for name, p := range r.pods() {
		harness.Must(t, send(p.at("smtp"), "again@"+name))
		r.receives("again@" + name)
	}
	if now := r.uids(); !maps.Equal(now, first) {
		t.Errorf("a change of the configuration has replaced pods: %v, then %v", first, now)
	}

	r.undisturbed("a rolling update", func() {
		r.changePodTemplate()
		r.upgrade()
	})
	for name, uid := range r.uids() {
		if uid == first[name] {
			t.Errorf("the rolling update has not replaced %s", name)
		}
	}
}

func (r *release) uids() map[string]string {
	uids := map[string]string{}
	for name, p := range r.pods() {
		uids[name] = p.Metadata.UID
	}
	return uids
}

// Doctor names the volume of a pod that has stopped before it had left, and its cure works.
func TestWithoutTheRightToCreatePods(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.values["rbac"] = map[string]bool{"createPods": false}
	r.install(2)
	subjects := r.holdMail()
	r.scale(0)
	r.settle()
	if len(r.publishedCA()) == 0 {
		t.Error("`helm upgrade` has emptied the ConfigMap with the CA")
	}

	r.scale(1)
	r.await(func() error {
		return r.ctl(podName(0), "doctor", "--check", "steward", "-o", "json").Says(1,
			"the volume data-postroad-1 waits until replicas is at least 2", "rbac.createPods")
	})
	for _, replicas := range []int{2, 1} { // the cure
		r.scale(replicas)
		r.settle()
	}
	r.releaseMail(subjects)
	r.checkOrganization()
}
