//go:build cluster

package kubernetes

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

type pod struct {
	Metadata struct {
		Name, UID         string
		CreationTimestamp time.Time
		DeletionTimestamp *time.Time
	}
	Spec struct {
		Containers []struct {
			Ports []struct {
				Name          string
				ContainerPort int
			}
		}
	}
	Status struct {
		PodIP      string
		Conditions []struct {
			Type, Status       string
			LastTransitionTime time.Time
		}
		InitContainerStatuses, ContainerStatuses []struct{ Name, ContainerID string }
	}
}

// readySince is zero for a pod that is not ready.
func (p pod) readySince() time.Time {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" && c.Status == "True" {
			return c.LastTransitionTime
		}
	}
	return time.Time{}
}

// at returns the address of a named port of the pod.
func (p pod) at(port string) string {
	for _, c := range p.Spec.Containers {
		for _, own := range c.Ports {
			if own.Name == port {
				return net.JoinHostPort(p.Status.PodIP, fmt.Sprint(own.ContainerPort))
			}
		}
	}
	return "no port " + port
}

// listPods returns the pods that have a node, by name.
func (n *namespace) listPods() (map[string]pod, error) {
	var list struct{ Items []pod }
	err := n.get("pods?labelSelector=app.kubernetes.io/component!=test,app.kubernetes.io/component!=check", &list)
	pods := map[string]pod{}
	for _, p := range list.Items {
		pods[p.Metadata.Name] = p
	}
	return pods, err
}

func (n *namespace) pods() map[string]pod {
	n.Helper()
	pods, err := n.listPods()
	harness.Must(n, err)
	return pods
}

// A watcher keeps the log of each container beyond the end of its pod, and measures how long replaced pods take to be ready.
type watcher struct {
	*namespace
	folder   string
	followed map[string]bool // by the container's ID
	work     sync.WaitGroup

	mu       sync.Mutex
	replaced map[string]replacement     // by the pod's name
	took     map[string][]time.Duration // by the cause
}

type replacement struct{ oldUID, cause string }

func watch(n *namespace) *watcher {
	w := &watcher{
		namespace: n, folder: filepath.Join(os.TempDir(), n.name),
		followed: map[string]bool{}, replaced: map[string]replacement{}, took: map[string][]time.Duration{},
	}
	harness.Must(n, os.Mkdir(w.folder, 0o700))
	w.work.Go(func() { every(n.Context(), time.Second, w.look) })
	n.Cleanup(func() {
		w.work.Wait()
		if n.Failed() {
			w.printLogs()
		} else {
			_ = os.RemoveAll(w.folder)
		}
	})
	return w
}

func (w *watcher) look() {
	pods, _ := w.listPods() // the next look makes up for a failed one
	for name, p := range pods {
		w.measure(p)
		for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			if c.ContainerID != "" && !w.followed[c.ContainerID] {
				w.followed[c.ContainerID] = w.follow(name, c.Name) == nil
			}
		}
	}
}

func (w *watcher) follow(pod, container string) error {
	log, err := w.open(fmt.Sprintf("pods/%s/log?container=%s&follow=true&timestamps=true", pod, container))
	if err != nil {
		return err
	}
	w.work.Go(func() {
		defer log.Close()
		file, err := os.OpenFile(filepath.Join(w.folder, pod+"."+container+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			w.Error(err)
			return
		}
		defer file.Close()
		_, _ = io.Copy(file, log) // it ends with the container or with the proxy
	})
	return nil
}

// expectSuccessor makes the watcher measure the next pod of the same name.
func (w *watcher) expectSuccessor(old pod, cause string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replaced[old.Metadata.Name] = replacement{old.Metadata.UID, cause}
}

func (w *watcher) measure(p pod) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r, expected := w.replaced[p.Metadata.Name]
	if expected && r.oldUID != p.Metadata.UID && !p.readySince().IsZero() {
		w.took[r.cause] = append(w.took[r.cause], p.readySince().Sub(p.Metadata.CreationTimestamp))
		delete(w.replaced, p.Metadata.Name)
	}
}

func (w *watcher) reportTimes() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for cause, times := range w.took {
		slices.Sort(times)
		w.Logf("from its creation until it was ready, a pod %s took %v in the median and at most %v (%d pods)",
			cause, times[len(times)/2], times[len(times)-1], len(times))
	}
}

func (w *watcher) printLogs() {
	w.Logf("the pods:\n%s", w.kubectl("get", "pods,persistentvolumeclaims").Stdout)
	harness.WriteFile(w, filepath.Join(w.folder, "events"), w.kubectl("events").Stdout)
	files, _ := filepath.Glob(filepath.Join(w.folder, "*"))
	for _, file := range files {
		lines := strings.SplitAfter(harness.ReadFile(w, file), "\n")
		w.Logf("the end of %s:\n%s", file, strings.Join(lines[max(0, len(lines)-20):], ""))
	}
}
