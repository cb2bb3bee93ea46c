package alerting

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/httppost"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

var seeds = flag.Int("seeds", 4, "how many random worlds to simulate")

// world runs real Notifiers in simulated time. Only doctor, the network and the channel are imitated.
type world struct {
	t     *testing.T
	dir   string
	conf  *directory.Configuration
	names []string

	mu      sync.Mutex
	running map[string]*host
	side    map[string]int
	// unable nodes lack the channel's file.
	unable map[string]bool
	// walled is a node that can be called, but can open no connection.
	walled string
	// closed has the pairs "a>b" between which a firewall drops the calls, and lookups has the most nodes in one question to the record.
	closed      []string
	lookups     map[string]int
	faults      []doctor.Finding
	refusal     error
	slow        time.Duration // of a survey
	messages    []string
	notices     []channel.Notice
	attempts    int
	runs, beats map[string]int
}

type host struct {
	*world
	name     string
	notifier *Notifier
	stop     func()
}

const channels = "---\n{kind: Channel, name: chat, spec: {type: slack, urlFile: /chat.url}}\n---\n{kind: Channel, name: pulse, spec: {type: heartbeat, urlFile: /pulse.url}}\n"

// simulate starts nodes called a, b and so on, and lets them settle. The nodes p, with hashedRecipients, and admz are in the perimeter.
func simulate(t *testing.T, names, objects string, story func(w *world)) {
	t.Helper()
	for _, name := range strings.Fields(names) {
		objects += fmt.Sprintf("---\n{kind: Server, name: %s, spec: {routingGroup: g, hashedRecipients: %v, perimeter: %v}}\n", name, name == "p", name == "admz")
	}
	objs, err := document.DecodeYAML(strings.NewReader(objects), "world")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, dir: t.TempDir(), conf: configure(t, objs), names: strings.Fields(names), running: map[string]*host{}, side: map[string]int{},
			unable: map[string]bool{}, runs: map[string]int{}, beats: map[string]int{}, lookups: map[string]int{}}
		defer func() {
			for _, name := range w.names {
				w.kill(name)
			}
		}()
		for _, name := range w.names {
			w.start(name)
		}
		w.expect(5 * time.Minute)
		story(w)
	})
}

func configure(t *testing.T, objs []*directoryv1.Object) *directory.Configuration {
	for i, o := range objs {
		o.Metadata.Guid = fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1)
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) start(name string) {
	h := &host{world: w, name: name}
	h.notifier = New(Config{Server: name, File: filepath.Join(w.dir, name), Channels: h, Logger: zap.NewNop(),
		Directory: func() *directory.Configuration { return w.conf }})
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	h.stop = func() { cancel(); done.Wait() }
	w.set(func() { w.running[name] = h })
	done.Go(func() { _ = h.notifier.Run(ctx, h) })
}

func (w *world) kill(name string) {
	var h *host
	w.set(func() { h = w.running[name]; delete(w.running, name) })
	if h != nil {
		h.stop()
	}
}

func (w *world) restart(name string, down time.Duration) {
	w.kill(name)
	time.Sleep(down)
	w.start(name)
}

func (w *world) fail(faults ...doctor.Finding) { w.set(func() { w.faults = faults }) }

func fault(result doctor.Result, code, object string, nodes ...string) doctor.Finding {
	return doctor.Finding{Result: result, Code: code, Object: object, Nodes: nodes, Text: "It is broken.", Cure: "Mend it."}
}

// during returns the messages that arrive within a time, or have arrived since the last call.
func (w *world) during(d time.Duration) (got []string) {
	time.Sleep(d)
	w.set(func() {
		got = w.messages
		w.messages = nil
	})
	return got
}

func (w *world) expect(within time.Duration, want ...string) {
	w.t.Helper()
	if got := w.during(within); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		w.t.Fatalf("within %v: got %q, want %q", within, got, want)
	}
}

// calls is called with mu held.
func (h *host) calls(node string) bool {
	return h.running[node] != nil && h.side[node] == h.side[h.name] && h.walled != h.name && !slices.Contains(h.closed, h.name+">"+node)
}

func (h *host) Unreached(_ context.Context, nodes []string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lookups[h.name] = max(h.lookups[h.name], len(nodes))
	return slices.DeleteFunc(slices.Clone(nodes), h.calls)
}

func (h *host) reach(node string) (n *Notifier, err error) {
	h.set(func() {
		if !h.calls(node) {
			err = errors.New("no answer")
		} else {
			n = h.running[node].notifier
		}
	})
	return n, err
}

func (h *host) Survey(ctx context.Context, checks []string) ([]*doctorv1.Finding, map[string]string) {
	h.mu.Lock()
	var found []doctor.Finding
	var far []string
	missing := map[string]string{}
	slow := h.slow
	for _, name := range h.names {
		if h.side[name] != h.side[h.name] || h.walled == h.name && name != h.name {
			far = append(far, name)
		} else if h.running[name] != nil {
			if slices.Contains(h.closed, h.name+">"+name) {
				missing[name] = "no answer"
			}
			continue
		}
		missing[name] = "no answer"
		found = append(found, fault(doctor.Fail, doctor.NodeSilent, "Server/"+name, name))
	}
	if len(far) > 0 {
		found = append(found, fault(doctor.Fail, doctor.NetworkPartition, "", far...))
	}
	for _, f := range h.faults {
		if len(f.Nodes) == 0 || missing[f.Nodes[0]] == "" {
			found = append(found, f)
		}
	}
	for _, code := range checks {
		h.runs[code]++
	}
	h.mu.Unlock()
	select {
	case <-time.After(slow):
	case <-ctx.Done():
	}
	return doctor.Complete(checks, found), missing
}

func (h *host) Waiting(context.Context) func(*doctorv1.Finding, []string) int64 {
	return func(*doctorv1.Finding, []string) int64 { return 0 }
}

func (h *host) ShareLog(_ context.Context, node string, req *noticev1.ShareRequest) (*noticev1.ShareResponse, error) {
	if node == "p" || node == "admz" && (req.GetLog() != nil || req.GetDigest() != nil) {
		h.t.Error("a perimeter node is given the log")
	}
	n, err := h.reach(node)
	if err != nil {
		return nil, err
	}
	return n.Share(h.name, proto.CloneOf(req)), nil
}

func (h *host) RelayNotice(ctx context.Context, node string, req *noticev1.RelayRequest) (*noticev1.RelayResponse, error) {
	n, err := h.reach(node)
	if err != nil {
		return nil, err
	}
	return n.Relay(ctx, req), nil
}

func (h *host) Check(directory.Channel) (err error) {
	h.set(func() {
		if h.unable[h.name] {
			err = errors.New("no such file")
		}
	})
	return err
}

func (h *host) Send(_ context.Context, _ directory.Channel, notices []channel.Notice) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.attempts++
	if h.refusal != nil {
		return h.refusal
	}
	if h.walled == h.name {
		return errors.New("no answer")
	}
	notices = notices[:min(len(notices), 20)]
	h.notices = append(h.notices, notices...)
	var lines []string
	for _, n := range notices {
		word := string(n.Result)
		if n.Ended {
			word = "over"
		}
		lines = append(lines, strings.TrimSpace(word+" "+n.Code+" "+strings.Join(n.Nodes, ",")))
	}
	slices.Sort(lines)
	h.messages = append(h.messages, strings.Join(lines, "; "))
	return nil
}

func (h *host) Beat(context.Context, directory.Channel) error {
	h.set(func() { h.beats[h.name]++ })
	return nil
}

const promised = 2 * time.Minute

func TestSingleNodeRemembersOverARestart(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		w.fail(fault(doctor.Fail, doctor.Milter, "VirtualServer/mx", "a"), fault(doctor.Fail, doctor.LMTP, "Server/a", "a"))
		w.expect(promised, "fail lmtp a; fail milter a")
		w.restart("a", time.Minute)
		w.expect(time.Hour)
		w.kill("a")
		w.fail()
		w.start("a")
		w.expect(3*time.Minute, "over lmtp a; over milter a")
	})
}

func TestOneStoryForOneTrouble(t *testing.T) {
	simulate(t, "a b", channels, func(w *world) {
		effect := fault(doctor.Fail, doctor.LinkDown, "SMTPConnector/out", "a")
		w.fail(effect, fault(doctor.Fail, doctor.SmartHostLogin, "SMTPConnector/out", "a")) // a check that runs rarely
		w.expect(promised, "fail smart-host-login a")
		w.fail(effect) // until its next probe
		w.expect(2 * time.Minute)
		w.fail()
		w.expect(3*time.Minute, "over smart-host-login a")

		w.kill("b")
		w.expect(35 * time.Second)
		w.set(func() { w.side["b"] = 1 })
		w.expect(promised-35*time.Second, "fail network-partition b")
	})
}

func TestCheckThatCouldNotRunEndsNothing(t *testing.T) {
	simulate(t, "a b", channels, func(w *world) {
		w.fail(fault(doctor.Fail, doctor.MX, "example.com", "b"))
		w.expect(24*time.Hour, "fail mx b")
		w.fail(doctor.Undecided(doctor.MX, "No name server answers."))
		w.expect(time.Hour)
		w.kill("b")
		w.fail()
		w.expect(time.Hour, "fail node-silent b")
		w.start("b")
		if got := strings.Join(w.during(10*time.Minute), "; "); !strings.Contains(got, "over mx b") {
			t.Errorf("got %q", got)
		}
	})
}

func TestWarningsAreCalm(t *testing.T) {
	simulate(t, "a", channels, func(w *world) {
		standing := []doctor.Finding{fault(doctor.Warn, doctor.NotStrict, ""), fault(doctor.Warn, doctor.DiskFull, "/var", "a"), fault(doctor.Warn, doctor.DMARC, "example.com")}
		w.fail(standing...)
		w.expect(4 * time.Minute)
		if got := w.during(30 * time.Minute); len(got) > 2 || strings.Count(strings.Join(got, ""), "warn") != 3 {
			t.Fatalf("got %q", got)
		}
		standing[1].Result = doctor.Fail
		w.fail(slices.Clone(standing)...)
		w.expect(promised, "fail disk-full a")
		w.expect(24*time.Hour, "fail disk-full a")
	})
}

func TestChannelThatIsAway(t *testing.T) {
	simulate(t, "a b c d e", channels, func(w *world) {
		w.set(func() {
			w.refusal = &httppost.Error{Text: "too many requests", Status: 429, RetryAfter: 20 * time.Minute}
		})
		w.fail(fault(doctor.Fail, doctor.EtcdDown, doctor.Etcd))
		w.expect(19 * time.Minute)
		w.set(func() {
			w.refusal = errors.New("connection refused")
			if w.attempts != 1 {
				t.Errorf("%d attempts in spite of Retry-After", w.attempts)
			}
		})
		w.fail()
		w.expect(time.Hour)
		w.set(func() {
			w.refusal = nil
			if w.attempts > 60 {
				t.Errorf("%d attempts in an hour", w.attempts)
			}
		})
		w.expect(6*time.Minute, "over etcd-down") // people still learn that it happened
	})
}

func TestSilenceHoldsOnAllNodesUntilItEnds(t *testing.T) {
	simulate(t, "a b c", channels, func(w *world) {
		req := &noticev1.SilenceRequest{Check: doctor.NodeSilent, Object: "a", ForMs: time.Hour.Milliseconds(), Reason: "new disk"}
		if _, err := w.running["a"].notifier.Silence(t.Context(), req, "ada"); err != nil {
			t.Fatal(err)
		}
		w.kill("a")
		w.expect(59 * time.Minute)
		w.expect(2*time.Minute, "fail node-silent a")
	})
}

func TestHeartbeatStopsForAFailureOfItsNode(t *testing.T) {
	simulate(t, "a b p", channels, func(w *world) {
		w.fail(fault(doctor.Fail, doctor.DiskFull, "/var", "b"))
		w.expect(promised, "fail disk-full b")
		w.set(func() { clear(w.beats) })
		w.expect(10 * time.Minute)
		w.set(func() {
			if w.beats["a"] < 9 || w.beats["b"] != 0 || w.beats["p"] < 9 {
				t.Errorf("calls: %v", w.beats)
			}
		})
	})
}

func TestLoadOfAHealthyDay(t *testing.T) {
	simulate(t, "a b c", channels, func(w *world) {
		w.set(func() { clear(w.runs) })
		w.expect(24 * time.Hour)
		w.set(func() {
			for code, want := range map[string]int{doctor.NodeSilent: 2880, doctor.Milter: 1440, doctor.SmartHostLogin: 96, doctor.MX: 1} {
				if got := w.runs[code]; got < max(want-2, 1) || got > want+2 {
					t.Errorf("%s ran %d times, want %d", code, got, want)
				}
			}
		})
	})
	simulate(t, "a b c", "", func(w *world) {
		w.expect(time.Hour)
		if len(w.runs) > 0 {
			t.Errorf("without a channel, these checks ran: %v", w.runs)
		}
	})
}
