//go:build integration

// Package pods tests `postroad steward` with real processes and real etcd, and a stand-in for Kubernetes. The stand-in
// has an API server, and does the work of the StatefulSet's controller and of kubelet whenever the test waits.
package pods

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const (
	namespace = "mail"
	release   = "relay"
	maxPods   = 4
	recipient = "pat@example.net"

	organizationSecret = "secrets/" + release + "-organization"
	caConfigMap        = "configmaps/" + release + "-ca"
	backupSecret       = "secrets/" + release + "-backup"
)

type cluster struct {
	t        *testing.T
	dir      string
	api      *apiServer
	world    *wan.Host // has the API server, the smart host and the clients
	hosts    [maxPods]*wan.Host
	pods     [maxPods]*pod
	replicas int
	// recalled counts the pods that stewards have created.
	recalled int

	// extraEnv has further variables of the containers that start from now on.
	extraEnv []string

	smartHost     *harness.Outside
	smartHostDown atomic.Bool
	// smartHostRefuses makes mail to the recipient fail.
	smartHostRefuses atomic.Bool
	accepted         []string
}

type pod struct {
	dir           string // its folders in memory
	steward, node *harness.Process
	stopping      bool
}

func podName(n int) string { return release + "-" + strconv.Itoa(n) }

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	network := wan.New(t)
	c := &cluster{t: t, dir: t.TempDir(), api: &apiServer{objects: map[string]object{}}, world: network.Host("world", "site")}
	hosts := "127.0.0.1 localhost\n"
	for n := range maxPods {
		c.hosts[n] = network.Host(podName(n), "site")
		hosts += fmt.Sprintf("%s %s.%s-nodes.%s.svc.cluster.test\n", c.hosts[n].Addr, podName(n), release, namespace)
	}
	network.Start()

	c.write("root/etc/hosts", hosts)
	c.write("root/etc/resolv.conf", "search "+namespace+".svc.cluster.test svc.cluster.test\nnameserver 127.0.0.1\n")
	c.write("enter", enter)
	c.write("account/token", token)
	c.write("account/namespace", namespace)
	c.write("secrets/shop/password", "Correct-Horse-7")
	c.serveAPI()
	c.smartHost = (&harness.Outside{Rcpt: func(to string) error {
		if c.smartHostRefuses.Load() && to == recipient {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "no such user"}
		}
		if c.smartHostDown.Load() {
			return &smtp.SMTPError{Code: 421, Message: "come back later"}
		}
		return nil
	}}).Serve(t, c.listen(25))
	c.setValues(nil)
	c.api.put(caConfigMap, object{})
	return c
}

func (c *cluster) listen(port int) net.Listener {
	l, err := c.world.Listen(c.t.Context(), "tcp", fmt.Sprintf("%s:%d", c.world.Addr, port))
	harness.Must(c.t, err)
	return l
}

// serveAPI shows the certificate of httptest, which is for example.com.
func (c *cluster) serveAPI() {
	server := httptest.NewUnstartedServer(c.api)
	harness.Must(c.t, server.Listener.Close())
	server.Listener = c.listen(443)
	server.StartTLS()
	c.t.Cleanup(server.Close)
	c.write("account/ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	c.write("root/etc/hosts", harness.ReadFile(c.t, c.path("root/etc/hosts"))+c.world.Addr.String()+" example.com\n")
}

func (c *cluster) path(parts ...string) string { return filepath.Join(c.dir, filepath.Join(parts...)) }

func (c *cluster) write(name, text string) {
	harness.Must(c.t, os.MkdirAll(filepath.Dir(c.path(name)), 0o755))
	harness.WriteFile(c.t, c.path(name), text)
}

// setValues writes the ConfigMap, with some settings changed and with further objects.
func (c *cluster) setValues(changed object, objects ...string) {
	settings := object{"domain": "example.com", "hostname": "relay.example.com", "admin": "ada",
		"smartHost": c.world.Addr.String(), "relayNetworks": []string{c.world.Addr.String()}}
	maps.Copy(settings, changed)
	text, err := json.Marshal(settings)
	harness.Must(c.t, err)
	own := ""
	for _, o := range objects {
		own += "---\n" + o + "\n"
	}
	c.api.put("configmaps/"+release, object{"data": object{"settings.yaml": string(text), "objects.yaml": own}})
}

func (c *cluster) scale(replicas int) {
	c.replicas = replicas
	c.api.put("statefulsets/"+release, object{"spec": object{"replicas": replicas, "serviceName": release + "-nodes",
		"template": object{"spec": object{"volumes": []object{{"name": "node-files"}}}}}})
	c.reconcile()
}

// reconcile starts and stops pods as Kubernetes would.
func (c *cluster) reconcile() {
	for n, p := range c.pods {
		name := "pods/" + podName(n)
		stored := c.api.get(name)
		bare := field[string](stored, "spec", "hostname") != ""
		deleted := field[string](stored, "metadata", "deletionTimestamp") != "" || !bare && n >= c.replicas
		switch {
		case p == nil && stored == nil && n < c.replicas:
			c.api.put(name, object{})
			c.start(n)
		case p == nil && bare:
			c.recalled++
			c.start(n)
		case p == nil:
		case p.stopping && p.steward.Ended() && p.node.Ended():
			c.kill(n)
		case !p.stopping && (p.steward.Ended() || p.node.Ended()):
			c.t.Fatalf("a container of %s has ended by itself", podName(n))
		case !p.stopping && deleted:
			c.stop(n)
		}
	}
}

func (c *cluster) start(n int) {
	if claim := "persistentvolumeclaims/data-" + podName(n); c.api.get(claim) == nil {
		c.api.put(claim, object{})
	}
	dir, err := os.MkdirTemp(c.dir, podName(n))
	harness.Must(c.t, err)
	p := &pod{dir: dir}
	c.pods[n] = p
	p.steward = harness.StartOn(c.t, c.hosts[n], c.path(podName(n)+"-steward.log"), c.container(n, "steward", "postroad", "steward"))
	p.node = harness.StartOn(c.t, c.hosts[n], c.path(podName(n)+"-node.log"), c.container(n, "node", "postroad", "steward", "node"))
}

// enter makes the mounts of the chart. The node's container gets neither the token nor the steward's folders.
const enter = `set -e
mount --make-rprivate /
container=$1 dir=$2 memory=$3 volume=$4 programs=$5
echo "$6" >/proc/sys/kernel/hostname
shift 6
attach() { mkdir -p "$1" "$dir/root$2"; mount --bind -o "$3" "$1" "$dir/root$2"; }
attach "$programs" /usr/bin ro
attach "$dir/secrets" /run/secrets/postroad ro
attach "$memory/$container" /run/postroad rw
if [ "$container" = steward ]; then
	attach "$memory/etc" /etc/postroad rw
	attach "$volume/steward" /var/lib/postroad-etcd rw
	attach "$dir/account" /var/run/secrets/kubernetes.io/serviceaccount ro
	export POSTROAD_CONFIG=/run/postroad/contexts.yaml
else
	attach "$memory/etc" /etc/postroad ro
	attach "$volume/node" /var/lib/postroad rw
fi
mkdir -p "$dir/root/proc" "$dir/root/dev"
mount -t proc proc "$dir/root/proc"
mount --rbind /dev "$dir/root/dev"
exec chroot "$dir/root" "$@"`

func (c *cluster) container(n int, container, program string, args ...string) *exec.Cmd {
	programs := filepath.Dir(harness.Binary(c.t, program))
	cmd := exec.Command("/bin/sh", append([]string{c.path("enter"), container, c.dir, c.pods[n].dir, c.volume(n), programs, podName(n),
		"/usr/bin/" + program}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "POSTROAD_CONTAINER=true", "KUBERNETES_SERVICE_HOST=example.com"}
	if container == "node" {
		cmd.Env = append(cmd.Env, c.extraEnv...)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS}
	return cmd
}

func (c *cluster) volume(n int) string { return c.path("data-" + podName(n)) }

// stop sends SIGTERM to both containers.
func (c *cluster) stop(n int) {
	p := c.pods[n]
	p.stopping = true
	harness.Must(c.t, errors.Join(syscall.Kill(p.steward.PID, syscall.SIGTERM), syscall.Kill(p.node.PID, syscall.SIGTERM)))
}

// kill ends pods without a warning, as the loss of their machine does.
func (c *cluster) kill(ordinals ...int) {
	for _, n := range ordinals {
		c.pods[n].node.Kill()
		c.pods[n].steward.Kill()
	}
	for _, n := range ordinals {
		c.pods[n] = nil
		c.api.remove("pods/" + podName(n))
	}
}

// loseVolume kills a pod and deletes its claim. The data stays in the returned folder.
func (c *cluster) loseVolume(n int) (old string) {
	old = filepath.Join(c.pods[n].dir, "lost")
	c.api.remove("persistentvolumeclaims/data-" + podName(n))
	c.kill(n)
	harness.Must(c.t, os.Rename(c.volume(n), old))
	return old
}

// exec runs a program in the container steward.
func (c *cluster) exec(n int, program string, args ...string) harness.Result {
	c.t.Helper()
	if c.pods[n] == nil {
		return harness.Result{Stderr: "there is no such pod", Code: -1}
	}
	var stdout, stderr bytes.Buffer
	cmd := c.container(n, "steward", program, args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	harness.Must(c.t, c.hosts[n].Start(cmd))
	_ = cmd.Wait()
	return harness.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode()}
}

func (c *cluster) await(check func() error) {
	c.t.Helper()
	harness.Eventually(c.t, 3*time.Minute, func() error {
		c.reconcile()
		return check()
	})
}

// awaitCtl waits until postroadctl in the first pod ends with this code, and prints all parts.
func (c *cluster) awaitCtl(args []string, code int, parts ...string) {
	c.t.Helper()
	c.await(func() error { return c.exec(0, "postroadctl", args...).Says(code, parts...) })
}

func (c *cluster) settle() {
	c.t.Helper()
	c.await(func() error {
		for n, p := range c.pods {
			if p != nil && (p.stopping || n >= c.replicas) {
				return fmt.Errorf("%s has not stopped", podName(n))
			}
		}
		return c.exec(0, "postroad", "steward", "--settled").Err()
	})
}

// offer sends one message to a pod.
func (c *cluster) offer(n int) (err error) {
	id := fmt.Sprintf("letter-%d@example.com", len(c.accepted))
	c.world.Visit(c.t, func() {
		err = harness.SendLetter(c.t, c.hosts[n].Addr.String()+":25", "shop@example.com", id, "Hello.", recipient)
	})
	if err == nil {
		c.accepted = append(c.accepted, id)
	}
	return err
}

// fillQueues leaves mail waiting on each pod, with its second copies.
func (c *cluster) fillQueues() {
	c.t.Helper()
	c.smartHostDown.Store(true)
	for n := range c.replicas {
		for range 3 {
			harness.Must(c.t, c.offer(n))
		}
	}
	c.await(func() error {
		var list struct {
			Nodes []struct {
				SecondCopy struct{ Copied json.Number } `json:"second_copy"`
			}
		}
		result := c.exec(0, "postroadctl", "node", "list", "-o", "json")
		if err := errors.Join(result.Err(), json.Unmarshal([]byte(result.Stdout), &list)); err != nil {
			return err
		}
		var copied int64
		for _, n := range list.Nodes {
			count, _ := n.SecondCopy.Copied.Int64()
			copied += count
		}
		if waiting := len(c.accepted) - len(c.smartHost.Mailbox(recipient)); copied < int64(waiting) {
			return fmt.Errorf("%d of %d messages have a copy", copied, waiting)
		}
		return nil
	})
}

// deliverAll brings the smart host back, and waits until each accepted message has arrived exactly once.
func (c *cluster) deliverAll() {
	c.t.Helper()
	c.smartHostDown.Store(false)
	c.await(func() error {
		c.exec(0, "postroadctl", "queue", "retry")
		for _, id := range c.accepted {
			if n := len(harness.With(c.smartHost.Mailbox(recipient), "<"+id+">")); n > 1 {
				c.t.Fatalf("%s has arrived %d times", id, n)
			} else if n == 0 {
				return fmt.Errorf("%s has not arrived", id)
			}
		}
		return nil
	})
}

// awaitPublishedCA waits until the ConfigMap for applications has the CA of the organisation, and nothing else.
func (c *cluster) awaitPublishedCA() {
	c.t.Helper()
	c.await(func() error {
		data := field[object](c.api.get(caConfigMap), "data")
		if len(data) != 1 || base64.StdEncoding.EncodeToString([]byte(field[string](data, "ca.crt"))) != c.authority() {
			return fmt.Errorf("the ConfigMap has %v", data)
		}
		return nil
	})
}

// authority returns the CA of the organisation.
func (c *cluster) authority() string {
	return field[string](c.api.get(organizationSecret), "data", "ca.crt")
}
