//go:build integration

package bench

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkFeatures measures how much more CPU a message costs a node that keeps failed mail, knows its client as one of 200 devices,
// and has a webhook. No message fails. That node and a plain one relay at the same time, because a difference of a few per cent is
// lost in the noise between rounds that alternate.
func BenchmarkFeatures(b *testing.B) {
	for _, row := range []struct {
		name, types string
		events      int // for each message
	}{
		{"Failures", "deferred, held, bounced", 0},
		{"Deliveries", "deferred, held, bounced, delivered", 1},
	} {
		b.Run(row.name, func(b *testing.B) {
			nodes := []*subject{plainNode(b), nodeWithFeatures(b, row.types, row.events)}
			var plain, with, ratio []float64
			for b.Loop() {
				for range 2*rounds + 1 {
					cpu := together(b, nodes, Load{Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"})
					fmt.Printf("CPU %4.0f µs/msg without the features, %4.0f µs/msg with them\n", cpu[0], cpu[1])
					plain = append(plain, cpu[0])
					with = append(with, cpu[1])
					ratio = append(ratio, cpu[1]/cpu[0])
				}
			}
			more := 100 * (median(ratio) - 1)
			fmt.Printf("ratio: failed mail, devices and a webhook for [%s] change the CPU of a message by %+.1f %% (from %.0f µs to %.0f µs)\n",
				row.types, more, median(plain), median(with))
			b.ReportMetric(more, "%-more-cpu")
		})
	}
}

// subject is a node with a next hop of its own, and perhaps the receiver of its webhook.
type subject struct {
	address  string
	pid      int
	sink     *Sink
	events   int           // that each message gives
	received chan struct{} // has a signal for each event that has come
}

func plainNode(b *testing.B) *subject {
	return new(subject).start(b, single)
}

func nodeWithFeatures(b *testing.B, types string, events int) *subject {
	s := &subject{events: events, received: make(chan struct{}, events*messages+1)}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case s.received <- struct{}{}:
		default: // there are too many already, which cost reports
		}
	}))
	b.Cleanup(receiver.Close)
	// Only its Device lets the client relay, so a round fails if the devices are not in effect.
	objects := strings.NewReplacer(
		"name: bench\n", "name: bench\nspec: {failedMail: {keep: true}}\n", "  relay: {networks: [127.0.0.0/8]}\n", "").Replace(single)
	for i := range 200 {
		objects += fmt.Sprintf("---\n{kind: Device, name: printer-%d, spec: {addresses: [127.0.0.%d], virtualServers: [relay]}}\n", i, i+1)
	}
	secret := harness.TempFile(b, "whsec_"+base64.StdEncoding.EncodeToString(make([]byte, 32)))
	return s.start(b, objects+fmt.Sprintf("---\n{kind: Webhook, name: bench, spec: {url: %q, secretFiles: [%q], events: [%s]}}\n", receiver.URL, secret, types))
}

// start starts an organisation that is written like single.
func (s *subject) start(b *testing.B, objects string) *subject {
	s.sink = newSink(b)
	_, port, _ := strings.Cut(s.sink.Address(), ":")
	node := harness.UpNotStrict(b, asMeasured, fmt.Sprintf(objects, port), upFlags()...).Node("relay")
	s.address, s.pid = node.SMTP, node.PID
	return s
}

// together sends the load through all nodes at once, and returns what a message has cost each.
func together(b *testing.B, nodes []*subject, l Load) []float64 {
	cpu, errs := make([]float64, len(nodes)), make([]error, len(nodes))
	var all sync.WaitGroup
	for i, s := range nodes {
		all.Go(func() { cpu[i], errs[i] = s.cost(l) })
	}
	all.Wait()
	harness.Must(b, errors.Join(errs...))
	return cpu
}

// cost waits until all messages and their events have arrived, and returns the microseconds of CPU for each message.
func (s *subject) cost(l Load) (float64, error) {
	l.Target = s.address
	s.sink.Reset(l.Messages)
	before := cpuSeconds([]int{s.pid})
	if _, err := l.Send(); err != nil {
		return 0, err
	}
	if _, _, missing := s.sink.Wait(5 * time.Minute); missing > 0 {
		return 0, fmt.Errorf("%d messages are lost", missing)
	}
	late := time.After(5 * time.Minute)
	for missing := s.events * l.Messages; missing > 0; missing-- {
		select {
		case <-s.received:
		case <-late:
			return 0, fmt.Errorf("%d events are lost", missing)
		}
	}
	if len(s.received) > 0 {
		return 0, errors.New("the receiver has more events than the messages give")
	}
	return (cpuSeconds([]int{s.pid}) - before) * 1e6 / float64(l.Messages), nil
}
