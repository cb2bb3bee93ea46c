//go:build cluster

package kubernetes

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	image     = flag.String("image", "", "the image of this checkout, as NAME:TAG, which the cluster has or can pull")
	testImage = flag.String("test-image", "", "the image of BusyBox for `helm test`, if not the chart's default")
	address   = flag.String("address", "", "an IP address of this machine that pods can reach; the smart host listens there")
	keep      = flag.Bool("keep", false, "leave the namespace of a failed test in the cluster")
)

// patience bounds each wait for the cluster.
const patience = 6 * time.Minute

// A namespace belongs to one test, and admits only pods of the Pod Security level "restricted".
type namespace struct {
	*testing.T
	name string
	api  *http.Client // goes through `kubectl proxy`, which is much cheaper than a kubectl for each question
}

func newNamespace(t *testing.T) *namespace {
	needCluster(t)
	const manifest = `{"apiVersion": "v1", "kind": "Namespace",
		"metadata": {"generateName": "postroad-test-", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`
	made := harness.Command(t, manifest, "kubectl", "create", "-f", "-", "-o", "jsonpath={.metadata.name}").OK(t)
	n := &namespace{T: t, name: made.Stdout}
	t.Log("namespace", n.name)
	t.Cleanup(func() {
		if !t.Failed() || !*keep {
			n.kubectl("delete", "namespace", n.name, "--wait=false").OK(t)
		}
	})
	n.startProxy()
	return n
}

func needCluster(t *testing.T) {
	// Without this rule, the test would run in whichever cluster was used last.
	if os.Getenv("KUBECONFIG") == "" {
		t.Fatal("KUBECONFIG is not set; let it name a cluster for tests, as docs/contributing/testing.md#kubernetes says")
	}
	if !strings.Contains(*image, ":") || net.ParseIP(*address) == nil {
		t.Fatalf("the test needs an image as NAME:TAG and an IP address, not %q and %q; see docs/contributing/testing.md#kubernetes", *image, *address)
	}
	if err := harness.Command(t, "", "kubectl", "get", "--raw", "/readyz").Err(); err != nil {
		t.Fatalf("the cluster that KUBECONFIG names does not answer: %v", err)
	}
}

func (n *namespace) startProxy() {
	folder, err := os.MkdirTemp("", "kubectl") // the path of a socket must be short
	harness.Must(n, err)
	n.Cleanup(func() { _ = os.RemoveAll(folder) })
	socket := filepath.Join(folder, "socket")
	proxy := exec.CommandContext(n.Context(), "kubectl", "proxy", "--unix-socket", socket)
	harness.Must(n, proxy.Start())
	n.Cleanup(func() { _ = proxy.Wait() })
	n.api = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	harness.Eventually(n, time.Minute, func() error { return n.get("pods", new(struct{})) })
}

// await waits until check returns nil. It pauses after each failure, because `kubectl exec` takes processor time from the pods.
func (n *namespace) await(check func() error) {
	n.Helper()
	n.awaitFor(patience, check)
}

func (n *namespace) awaitFor(limit time.Duration, check func() error) {
	n.Helper()
	harness.Eventually(n, limit, func() error {
		err := check()
		if err != nil {
			time.Sleep(time.Second)
		}
		return err
	})
}

func (n *namespace) kubectl(args ...string) harness.Result {
	n.Helper()
	return harness.Command(n, "", "kubectl", append([]string{"--namespace", n.name}, args...)...)
}

func (n *namespace) helm(args ...string) harness.Result {
	n.Helper()
	return harness.Command(n, "", harness.Binary(n, "tools/helm"), append([]string{"--namespace", n.name}, args...)...)
}

// open asks for a resource of the namespace, such as "pods/postroad-0/log".
func (n *namespace) open(resource string) (io.ReadCloser, error) {
	group := "api/v1"
	if strings.HasPrefix(resource, "statefulsets") {
		group = "apis/apps/v1"
	}
	answer, err := n.api.Get(fmt.Sprintf("http://localhost/%s/namespaces/%s/%s", group, n.name, resource))
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK {
		answer.Body.Close()
		return nil, fmt.Errorf("%s: %s", resource, answer.Status)
	}
	return answer.Body, nil
}

func (n *namespace) get(resource string, into any) error {
	body, err := n.open(resource)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(body).Decode(into)
}

// secret returns one key of a Secret.
func (n *namespace) secret(name, key string) []byte {
	n.Helper()
	var s struct{ Data map[string][]byte }
	harness.Must(n, n.get("secrets/"+name, &s))
	if len(s.Data[key]) == 0 {
		n.Fatalf("the Secret %s lacks the key %s", name, key)
	}
	return s.Data[key]
}

// serviceAt returns the address of a Service's port. The test does not need the cluster's DNS.
func (n *namespace) serviceAt(name, port string) string {
	n.Helper()
	var s struct{ Spec struct{ ClusterIP string } }
	harness.Must(n, n.get("services/"+name, &s))
	return net.JoinHostPort(s.Spec.ClusterIP, port)
}
