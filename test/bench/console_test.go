//go:build integration

package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkConsole measures what twenty open consoles cost a node that relays as fast as it can.
// Rounds with and without them take turns.
func BenchmarkConsole(b *testing.B) {
	sink := newSink(b)
	_, port, _ := strings.Cut(sink.Address(), ":")
	cluster := harness.UpNotStrict(b, asMeasured, fmt.Sprintf(single, port), append(upFlags(), "--console", "relay")...)
	node := cluster.Node("relay")
	r := relay{name: "postroad", address: node.SMTP, pids: func() []int { return []int{node.PID} }, rest: func() {}}
	load := Load{Messages: 2 * messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}
	watch := signIn(b, cluster)
	r.round(b, sink, load) // to warm up
	var rate, cost [2][]float64
	for b.Loop() {
		for range 3 * rounds {
			for i, open := range []int{0, 20} {
				stop := watch(open)
				f := r.round(b, sink, load)
				stop()
				rate[i], cost[i] = append(rate[i], f.relayed), append(cost[i], f.cpu)
			}
		}
	}
	fmt.Printf("with twenty consoles Postroad relays %.0f messages per second at %.0f µs of CPU each; without them, %.0f at %.0f µs\n",
		median(rate[1]), median(cost[1]), median(rate[0]), median(cost[0]))
	b.ReportMetric(median(rate[1])/median(rate[0]), "ratio")
}

// signIn returns a function that opens consoles on the live pages. They ask as the page's script does.
func signIn(b *testing.B, c *harness.Cluster) (watch func(consoles int) (stop func())) {
	link, _, _ := strings.Cut(c.Ctl("console").OK(b).Stdout, "\n")
	address, _, _ := strings.Cut(link, "/sign-in/")
	jar, _ := cookiejar.New(nil) // it fails only for options
	browser := http.Client{Jar: jar, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
	ask := func(method, url string) {
		req, _ := http.NewRequest(method, url, nil) // the address is the node's own
		req.Header.Set("Postroad-Refresh", "1")
		resp, err := browser.Do(req)
		if err != nil {
			b.Error(err)
			return
		}
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			b.Errorf("%s: %s, %v", url, resp.Status, err)
		}
	}
	ask(http.MethodPost, link)
	pages := []string{"/", "/map", "/queues", "/nodes", "/traffic"}
	return func(consoles int) func() {
		ctx, cancel := context.WithCancel(b.Context())
		var open sync.WaitGroup
		for i := range consoles {
			open.Go(func() {
				for pause := time.Second * time.Duration(i) / time.Duration(consoles); pace.Sleep(ctx, pause); pause = time.Second {
					ask(http.MethodGet, address+pages[i%len(pages)])
				}
			})
		}
		return func() {
			cancel()
			open.Wait()
		}
	}
}
