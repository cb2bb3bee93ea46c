//go:build cluster

package kubernetes

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// name is that of the release, and so of its StatefulSet and its Service.
const name = "postroad"

func podName(ordinal int) string { return fmt.Sprint(name, "-", ordinal) }

// ownNetworks cover this machine, also if the cluster replaces its address by that of a node.
func ownNetworks() []string {
	return []string{*address, "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"}
}

// A release is the chart in a namespace of its own, with its smart host.
type release struct {
	*namespace
	watcher   *watcher
	smartHost *smartHost
	chart     string
	values    map[string]any
	replicas  int
	updates   int
	notes     string
	identity  string
}

// newRelease prepares a release, and installs nothing.
func newRelease(t *testing.T) *release {
	n := newNamespace(t)
	r := &release{namespace: n, watcher: watch(n), smartHost: newSmartHost(t)}
	r.values = map[string]any{
		"domain":        "example.test",
		"hostname":      "relay.example.test",
		"admin":         "ada",
		"smartHost":     r.smartHost.Addr().String(),
		"relayNetworks": ownNetworks(),
	}
	if *testImage != "" {
		r.values["testImage"] = *testImage
	}
	r.use(filepath.Join(harness.Root(t), "deploy/helm/postroad"), *image)
	r.changePodTemplate()
	return r
}

// use chooses the chart and the image of the next upgrade.
func (r *release) use(chart, image string) {
	colon := strings.LastIndex(image, ":")
	r.chart = chart
	r.values["image"] = map[string]string{"repository": image[:colon], "tag": image[colon+1:]}
}

// publishedCA returns ca.crt as applications get it.
func (r *release) publishedCA() []byte {
	r.Helper()
	var m struct{ Data map[string]string }
	harness.Must(r, r.get("configmaps/"+name+"-ca", &m))
	return []byte(m.Data["ca.crt"])
}

// install returns when the pods have formed their organisation.
func (r *release) install(replicas int) {
	r.Helper()
	began := time.Now()
	r.scale(replicas)
	r.settle()
	r.Logf("%d pods have settled %v after `helm install`", replicas, time.Since(began).Round(time.Second))
	r.identity = r.identityAt(podName(0))
}

// upgrade hands the values to helm, and does not wait.
func (r *release) upgrade() {
	r.Helper()
	values, err := json.Marshal(r.values)
	harness.Must(r, err)
	r.notes = r.helm("upgrade", "--install", name, r.chart, "--values", harness.TempFile(r, string(values))).OK(r).Stdout
}

func (r *release) scale(replicas int) {
	r.Helper()
	r.replicas = replicas
	r.values["replicas"] = replicas
	r.upgrade()
}

// changePodTemplate makes the next upgrade a rolling update. The small requests let several releases share a small cluster.
func (r *release) changePodTemplate() {
	r.updates++
	r.values["resources"] = map[string]any{"requests": map[string]string{"cpu": "50m", "memory": fmt.Sprint(64+r.updates, "Mi")}}
}

func (r *release) ctl(pod string, args ...string) harness.Result {
	r.Helper()
	return r.kubectl(append([]string{"exec", pod, "-c", "steward", "--", "postroadctl"}, args...)...)
}

// settle waits until Kubernetes and the stewards have nothing left to do.
func (r *release) settle() {
	r.Helper()
	r.await(func() error {
		if err := r.rolledOut(); err != nil || r.replicas == 0 {
			return err
		}
		return r.kubectl("exec", podName(0), "-c", "steward", "--", "postroad", "steward", "--settled").Err()
	})
}

func (r *release) rolledOut() error {
	var set struct {
		Metadata struct{ Generation int }
		Status   struct{ ObservedGeneration, UpdatedReplicas int }
	}
	if err := r.get("statefulsets/"+name, &set); err != nil {
		return err
	}
	if set.Status.ObservedGeneration != set.Metadata.Generation || set.Status.UpdatedReplicas != r.replicas {
		return fmt.Errorf("%d of %d pods are up to date", set.Status.UpdatedReplicas, r.replicas)
	}
	pods := r.pods()
	for name, p := range pods {
		if p.readySince().IsZero() || p.Metadata.DeletionTimestamp != nil {
			return fmt.Errorf("the pod %s is not ready, or has not ended", name)
		}
	}
	if len(pods) != r.replicas {
		return fmt.Errorf("there are %d pods, not %d", len(pods), r.replicas)
	}
	return nil
}

// deletePod stops a pod in the usual way, and does not wait.
func (r *release) deletePod(pod string) {
	r.Helper()
	r.replace(pod, "with its old volume")
}

// killPod gives a pod a second to stop, which is too short for it.
func (r *release) killPod(pod string) {
	r.Helper()
	r.replace(pod, "that was killed", "--now")
}

func (r *release) replace(pod, cause string, flags ...string) {
	r.Helper()
	r.watcher.expectSuccessor(r.pods()[pod], cause)
	r.kubectl(append([]string{"delete", "pod", pod, "--wait=false", "--ignore-not-found"}, flags...)...).OK(r)
}

// loseVolume waits until all mail has copies, and returns when the pod and its volume are gone.
// Until then the pod still takes mail, so no other pod may be disturbed.
func (r *release) loseVolume(pod string, flags ...string) {
	r.Helper()
	r.settle()
	r.await(r.hasCopies)
	old := r.pods()[pod].Metadata.UID
	r.kubectl("delete", "persistentvolumeclaim", "data-"+pod, "--wait=false").OK(r)
	r.replace(pod, "with an empty volume", flags...)
	r.await(func() error {
		if r.pods()[pod].Metadata.UID == old {
			return fmt.Errorf("the pod %s has not ended", pod)
		}
		return nil
	})
}

type node struct {
	Name    string
	Version string
	Queued  json.Number
	Copies  struct {
		Without   json.Number
		Available bool
	} `json:"second_copy"`
}

func isZero(n json.Number) bool { return n == "" || n == "0" }

// nodesAt returns the nodes that a pod knows, if they are exactly those of the release's pods.
func (r *release) nodesAt(pod string) ([]node, error) {
	answer := r.ctl(pod, "node", "list", "-o", "json")
	if err := answer.Err(); err != nil {
		return nil, err
	}
	var list struct{ Nodes []node }
	if err := json.Unmarshal([]byte(answer.Stdout), &list); err != nil {
		return nil, err
	}
	var got, want []string
	for _, n := range list.Nodes {
		got = append(got, n.Name)
	}
	for i := range r.replicas {
		want = append(want, podName(i))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		return nil, fmt.Errorf("%s knows the nodes %v, not %v", pod, got, want)
	}
	return list.Nodes, nil
}

func (r *release) hasCopies() error {
	nodes, err := r.nodesAt(podName(0))
	for _, n := range nodes {
		if !isZero(n.Copies.Without) || !n.Copies.Available {
			return fmt.Errorf("not all mail has a copy: %+v", n)
		}
	}
	return err
}

// identityAt returns the GUID of the Organization and a hash of its CA, which a second founding would change.
func (r *release) identityAt(pod string) string {
	r.Helper()
	text := r.ctl(pod, "get", "Organization", "example", "-o", "json").OK(r).Stdout
	var objects []struct{ GUID string }
	if err := json.Unmarshal([]byte(text), &objects); err != nil || len(objects) != 1 || objects[0].GUID == "" {
		r.Fatalf("no GUID (%v) in %s", err, text)
	}
	return fmt.Sprintf("%s with the CA %.8x", objects[0].GUID, sha256.Sum256(r.secret(name+"-organization", "ca.crt")))
}

// checkOrganization checks that all pods belong to the organisation of the installation, and that it is healthy.
func (r *release) checkOrganization() {
	r.Helper()
	r.settle()
	for i := range r.replicas {
		if got := r.identityAt(podName(i)); got != r.identity {
			r.Fatalf("%s belongs to the organisation %s, not to %s", podName(i), got, r.identity)
		}
		r.await(func() error {
			_, err := r.nodesAt(podName(i))
			return err
		})
	}
	r.await(func() error {
		return harness.Contains(string(r.publishedCA()), string(r.secret(name+"-organization", "ca.crt")))
	})
	// doctor rightly fails a node that was killed again and again, until that node has run for ten minutes.
	r.awaitFor(10*time.Minute+patience, func() error { return r.ctl(podName(0), "doctor").Err() })
	r.ctl(podName(0), "node", "ledger").OK(r)
}

// checkMail brings the smart host back, and waits until it has all accepted mail and no pod has any.
func (r *release) checkMail(tr *traffic) {
	r.Helper()
	tr.stop()
	if len(tr.accepted) == 0 {
		r.Fatalf("no message was accepted:\n%.2000v", tr.refused)
	}
	r.smartHost.down.Store(false)
	arrived := func(l letter) bool { return r.smartHost.count(l.subject) > 0 }
	r.await(func() error {
		// This only shortens the wait for the next attempt. It releases nothing that is frozen or stranded.
		r.ctl(podName(0), "queue", "retry")
		if missing := slices.DeleteFunc(slices.Clone(tr.accepted), arrived); len(missing) > 0 {
			return fmt.Errorf("%d of %d accepted messages have not arrived, first:\n%v\n%s",
				len(missing), len(tr.accepted), missing[:min(len(missing), 30)], r.ctl(podName(0), "queue", "list").Stdout)
		}
		return r.isEmpty()
	})
	twice := slices.DeleteFunc(slices.Clone(tr.accepted), func(l letter) bool { return r.smartHost.count(l.subject) == 1 })
	r.Logf("all %d accepted messages have arrived, %d of them more than once; %d were not accepted", len(tr.accepted), len(twice), len(tr.refused))
}

func (r *release) isEmpty() error {
	nodes, err := r.nodesAt(podName(0))
	for _, n := range nodes {
		if !isZero(n.Queued) {
			return fmt.Errorf("%s messages wait on %s", n.Queued, n.Name)
		}
	}
	return err
}

// receives waits for one message at the smart host.
func (r *release) receives(subject string) {
	r.Helper()
	r.await(func() error {
		if r.smartHost.count(subject) == 0 {
			return fmt.Errorf("the smart host has no message with the subject %q", subject)
		}
		return nil
	})
}
