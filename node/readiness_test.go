//go:build integration

package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// statusLine is a service manager that remembers the last status since the end of the start.
type statusLine struct {
	nobody
	text atomic.Pointer[string]
}

func (s *statusLine) Ready(failure string)   { s.text.Store(&failure) }
func (s *statusLine) Failure(failure string) { s.text.Store(&failure) }

// gatedDisk returns a disk on which each sync calls wait first.
func gatedDisk(wait func()) vfs.FS {
	return errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			wait()
		}
		return nil
	}))
}

// saysOfItself returns an error unless everything that tells a node's readiness gives this reason, or none.
func (c *cluster) saysOfItself(name string, manager *statusLine, reason string) error {
	ready := reason == ""
	address := c.members[name].cfg.Metrics
	if code, body := fetch(c.t, address, "/readyz"); (code == http.StatusOK) != ready || !strings.HasPrefix(body, reason) {
		return fmt.Errorf("/readyz: %d %q", code, body)
	}
	if code, _ := fetch(c.t, address, "/healthz"); code != http.StatusOK {
		c.t.Fatalf("/healthz: %d", code)
	}
	api := c.api(name)
	defer api.Close()
	status, err := nodev1.NewNodeServiceClient(api).Status(c.t.Context(), &nodev1.StatusRequest{})
	if r := status.GetReadiness(); err != nil || r.GetReady() != ready || r.GetReason() != reason {
		return fmt.Errorf("the status has %v, %v", r, err)
	}
	health, err := healthv1.NewHealthClient(api).Check(c.t.Context(), &healthv1.HealthCheckRequest{})
	if err != nil || (health.GetStatus() == healthv1.HealthCheckResponse_SERVING) != ready {
		return fmt.Errorf("gRPC's health service says %v, %v", health, err)
	}
	line := manager.text.Load()
	if line == nil {
		return errors.New("the service manager still waits for the start")
	}
	if strings.HasPrefix(*line, "takes no mail: "+reason) == ready {
		return fmt.Errorf("the service manager shows %q", *line)
	}
	return nil
}

// serverSeenBy returns a server as another node's link state has it.
func (c *cluster) serverSeenBy(asked, name string) (*topologyv1.Server, error) {
	api := c.api(asked)
	defer api.Close()
	m, err := topologyv1.NewTopologyServiceClient(api).Show(c.t.Context(), &topologyv1.ShowRequest{})
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if s.GetName() == name {
				return s, nil
			}
		}
	}
	return nil, errors.Join(err, errors.New(name+" is not on the map"))
}

// In each state, all that tells whether a node takes mail agrees with a real SMTP dialogue.
func TestReadinessIsWhatAClientMeets(t *testing.T) {
	t.Parallel() // It mostly waits for the timers of a node.
	const name, listener = "oslo-1", "oslo-1-smtp"
	c := startCluster(t)
	var disk sync.RWMutex
	manager := new(statusLine)
	c.manager = manager
	c.disk = gatedDisk(func() { disk.RLock(); defer disk.RUnlock() })
	restart := func() {
		c.halt(name)
		manager.text.Store(nil)
		c.launch(name)
		c.awaitReady(name)
	}
	restart()

	server := func(edit func(*directoryv1.Server)) {
		o := c.object("Server", name)
		edit(o.GetServer())
		c.apply(o)
	}
	drain := func(mode directoryv1.DrainMode) { server(func(s *directoryv1.Server) { s.Drain = mode }) }
	run := func(state directoryv1.RunState) {
		o := c.object("VirtualServer", listener)
		o.GetVirtualServer().State = state
		c.apply(o)
	}
	letters := 0
	send := func() error {
		letters++
		return c.send(name, newLetter("olav@example.test", "olav@example.test", fmt.Sprint("knock-", letters)))
	}
	says := func(state, reason, toNodes string) {
		t.Helper()
		eventually(t, 2*patience, func() error {
			if err := c.saysOfItself(name, manager, reason); err != nil {
				return fmt.Errorf("%s: %w", state, err)
			}
			if s, err := c.serverSeenBy("berlin-1", name); err != nil || s.GetRefusal() != toNodes {
				return fmt.Errorf("%s: link state has %v, %v", state, s, err)
			}
			return nil
		})
	}
	// expect wants a client to get this reply, or its message to be accepted if the reply is empty.
	expect := func(state, reason, toNodes, reply string) {
		t.Helper()
		says(state, reason, toNodes)
		if err := send(); (err == nil) != (reply == "") || !strings.Contains(fmt.Sprint(err), reply) {
			t.Fatalf("%s: the node says %q, and a client gets %v instead of %q", state, reason, err, reply)
		}
	}
	const lowDisk = "disk space is low"

	expect("at first", "", "", "")
	drain(directoryv1.DrainMode_DRAIN_MODE_SOFT)
	expect("drained soft", "", "", "")
	drain(directoryv1.DrainMode_DRAIN_MODE_HARD)
	expect("drained", "the node is drained", "", "421")
	restart()
	expect("drained and restarted", "the node is drained", "", "421")
	drain(directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED)

	run(directoryv1.RunState_RUN_STATE_PAUSED)
	expect("paused", phrase.VirtualServerPaused, phrase.VirtualServerPaused, "421")
	run(directoryv1.RunState_RUN_STATE_STOPPED)
	expect("stopped", phrase.VirtualServerStopped, phrase.VirtualServerStopped, "connection refused")
	squatter, err := net.Listen("tcp", c.members[name].smtp)
	if err != nil {
		t.Fatal(err)
	}
	run(directoryv1.RunState_RUN_STATE_UNSPECIFIED)
	says("port taken", phrase.VirtualServerFailed, phrase.VirtualServerFailed)
	squatter.Close()

	server(func(s *directoryv1.Server) {
		s.BackPressure = &directoryv1.BackPressure{DiskSizeMedium: 1 << 60, DiskSizeHigh: 1 << 60}
	})
	expect("back pressure", lowDisk, lowDisk, "452")
	server(func(s *directoryv1.Server) { s.BackPressure = nil })
	expect("room again", "", "", "")

	requireCopies := func(mode directoryv1.SecondCopyMode) {
		o := c.object("VirtualServer", listener)
		o.GetVirtualServer().SecondCopy = &directoryv1.SecondCopy{Mode: mode}
		c.apply(o)
	}
	requireCopies(directoryv1.SecondCopyMode_SECOND_COPY_MODE_REQUIRE)
	expect("no keeper", phrase.NoSecondCopy, phrase.NoSecondCopy, "second copy")
	if status, _ := nodev1.NewNodeServiceClient(c.api(name)).Status(t.Context(), &nodev1.StatusRequest{}); status.GetSecondCopy().GetRefused() != 1 {
		t.Errorf("one message was refused, but the node counts %v", status.GetSecondCopy())
	}
	requireCopies(directoryv1.SecondCopyMode_SECOND_COPY_MODE_OFF)
	expect("no copy needed", "", "", "")

	// A client of a disk that hangs is not refused. It gets no answer until the disk does.
	disk.Lock()
	release := sync.OnceFunc(disk.Unlock)
	defer release()
	answer := make(chan error, 1)
	go func() { answer <- send() }()
	says("hung disk", phrase.DiskHangs, phrase.DiskHangs)
	if len(answer) > 0 {
		t.Fatalf("a client of a hung disk got the answer %v", <-answer)
	}
	release()
	if err := <-answer; err != nil {
		t.Error(err)
	}
	expect("the disk answers", "", "", "")

	c.members[name].cfg.MinFree = 1 << 60
	restart()
	expect("the reserve is used up", lowDisk, lowDisk, "452")
}

// The start of a withdrawn node ends, although the node takes no mail.
func TestWithdrawnNodeEndsItsStart(t *testing.T) {
	c := startCluster(t)
	c.halt("oslo-1")
	manager := new(statusLine)
	config := c.members["oslo-1"].cfg
	n, err := New(config, Deps{Logger: c.logger("oslo-1"), Manager: manager, Restart: func(bool) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = n.standBy(ctx, errors.New("the disk was stolen")) })
	eventually(t, patience, func() error {
		if line := manager.text.Load(); line == nil || !strings.Contains(*line, "withdrawn") {
			return errors.New("the service manager has not heard that the start is over, and why no mail is taken")
		}
		return nil
	})
	if code, body := fetch(t, config.Metrics, "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "withdrawn") {
		t.Errorf("/readyz: %d %q", code, body)
	}
}

// A node whose syncs take seconds still takes mail. The others learn of its disk, and doctor names it first.
func TestSlowDiskIsNamed(t *testing.T) {
	t.Parallel() // It mostly waits for the timers of a node.
	const name = "berlin-1"
	c := startCluster(t)
	var slow atomic.Bool
	c.disk = gatedDisk(func() {
		if slow.Load() {
			time.Sleep(3500 * time.Millisecond)
		}
	})
	c.halt(name)
	c.launch(name)
	c.awaitReady(name)
	slow.Store(true)
	defer slow.Store(false)
	c.mustSend(name, newLetter("bruno@example.test", "bruno@example.test", "slowly"))
	eventually(t, 2*patience, func() error {
		if s, err := c.serverSeenBy("paris-1", name); err != nil || !s.GetSlowDisk() || s.GetDrain() != "" || s.GetRefusal() != "" {
			return fmt.Errorf("link state has %v, %v", s, err)
		}
		return nil
	})
	if code, body := fetch(t, c.members[name].cfg.Metrics, "/readyz"); code != http.StatusOK {
		t.Errorf("/readyz: %d %q", code, body)
	}
	question := &doctorv1.ExamineRequest{AllNodes: true, Checks: []string{doctor.DiskSlow, doctor.Drained}}
	report, err := doctorv1.NewDoctorServiceClient(c.api("paris-1")).Examine(t.Context(), question)
	if err != nil {
		t.Fatal(err)
	}
	found := doctor.Fold(report.GetFindings())
	if doctor.Count(found, doctor.Fail) != 1 || doctor.Count(found, doctor.Warn) != 0 || found[0].GetObject() != "Server/"+name {
		t.Errorf("doctor finds %v", found)
	}
}
