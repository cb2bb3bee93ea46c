// Package smoke proves the main job with the real programs. Unlike the tests in test/e2e, it needs only Go.
package smoke

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/postroad/postroad/internal/testport"
	"github.com/postroad/postroad/test/e2e/harness"
)

// timeout is generous, because `go test` compiles and runs other packages at the same time.
const timeout = 2 * time.Minute

// TestCluster runs the three routing groups of the demo. The cheapest route from Paris to Oslo leads through Berlin.
func TestCluster(t *testing.T) {
	buildPrograms(t)
	// A running demo answers on the port of the smart host.
	organization := strings.ReplaceAll(harness.Demo(t), ":2599", ":"+testport.Reserve(t))
	c := cluster{t, harness.Up(t, organization, "--no-restart")}

	t.Log("postroadctl and gRPC reflection answer")
	harness.Shows(t, timeout, c.Prints("node", "list"), "paris-1", "paris-2", "berlin-1", "berlin-2", "oslo-1")
	harness.Has(t, c.services(), "postroad.topology.v1.TopologyService", "postroad.queue.v1.QueueService")

	t.Log("mail takes the cheapest route")
	c.awaitRoute("by berlin-")

	t.Log("mail fails over to the other bridgehead")
	c.Kill("berlin-1")
	c.awaitRoute("by berlin-2")

	t.Log("mail fails over to the direct connector")
	c.Kill("berlin-2")
	c.awaitRoute("!by berlin-")
	harness.Shows(t, timeout, c.Prints("route", "explain", "olav@example.test", "--from", "paris-1"), "cost 30", "paris-oslo")

	t.Log("queued mail survives when all processes are killed")
	var queued []string
	for range 20 {
		queued = append(queued, c.send("bruno@example.test"))
	}
	for _, node := range []string{"paris-1", "paris-2", "oslo-1"} {
		c.Kill(node)
	}
	c.Signal(c.Endpoints().Etcd.PID, syscall.SIGKILL)
	c.Stop()
	c.Cluster = harness.UpAgain(t, c.Data)
	for _, id := range queued {
		c.WaitMail(timeout, "berlin-1", "bruno@example.test", id)
	}
}

// buildPrograms builds both programs for the harness. Those in bin may be missing or out of date.
func buildPrograms(t *testing.T) {
	folder := t.TempDir()
	build := exec.Command("go", "build", "-buildvcs=false", "-o", folder, "./cmd/postroad", "./cmd/postroadctl")
	build.Dir = harness.Root(t)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	harness.Must(t, flag.Set("programs", folder))

	// `go test` reuses a result until a file changes in a folder that the test itself has read.
	harness.Must(t, fs.WalkDir(os.DirFS(build.Dir), ".", func(path string, entry fs.DirEntry, _ error) error {
		if slices.Contains([]string{".git", "bin", "data"}, path) && entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}))
}

type cluster struct {
	t *testing.T
	*harness.Cluster
}

// send submits a message in Paris, and returns its Message-ID.
func (c cluster) send(to string) string {
	c.t.Helper()
	id := fmt.Sprint(time.Now().UnixNano(), "@smoke.test")
	harness.Must(c.t, c.Send("paris-1", "alice@example.test", id, "Hello", to))
	return id
}

// awaitRoute sends mail to Oslo until its Received fields show the route. Every message must arrive, but on a busy
// machine a node can seem down for a moment, and a message then rightly takes another route.
func (c cluster) awaitRoute(received string) {
	c.t.Helper()
	const to = "olav@example.test"
	harness.Shows(c.t, timeout, func() string { return c.WaitMail(timeout, "oslo-1", to, c.send(to)) }, received)
}

// services asks a node for its gRPC services, as `grpcurl list` does.
func (c cluster) services() string {
	conn, err := grpc.NewClient("unix:"+c.Node("paris-1").AdminSocket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(c.t, err)
	defer conn.Close()
	stream, err := reflectionv1.NewServerReflectionClient(conn).ServerReflectionInfo(c.t.Context())
	harness.Must(c.t, err)
	harness.Must(c.t, stream.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}}))
	answer, err := stream.Recv()
	harness.Must(c.t, err)
	return answer.GetListServicesResponse().String()
}
