//go:build integration

package bench

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// BenchmarkBound sets Postroad beside two relays that do nothing but what none can
// do without, each in a process of its own: what the machine allows at best with
// Postroad's store, and with no store at all.
func BenchmarkBound(b *testing.B) {
	sink := newSink(b)
	relays := relaying(b, sink.Address())
	relays = append(relays[:1:1], startNull(b, onPebble, sink.Address()), startNull(b, onLog, sink.Address()))
	load := Load{Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}
	devices := load
	devices.PerConn = 1
	rate := make(map[string][]float64)
	kept := make(map[string][]float64)
	own := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				f := r.round(b, sink, load)
				rate[r.name] = append(rate[r.name], f.relayed)
				kept[r.name] = append(kept[r.name], f.cpu)
			}
		}
		for range rounds {
			for _, r := range relays {
				own[r.name] = append(own[r.name], r.round(b, sink, devices).cpu)
			}
		}
	}
	for _, r := range relays {
		fmt.Printf("bound: %-9s relays %.0f messages a second, and spends %.0f µs on a message, or %.0f µs if it has its own connection\n",
			r.name, median(rate[r.name]), median(kept[r.name]), median(own[r.name]))
	}
	// The faster relay shows what the machine allows. A share of the slower one would flatter Postroad.
	share := 100 * median(rate["postroad"]) / max(median(rate[onPebble]), median(rate[onLog]))
	fmt.Printf("ratio: Postroad reaches %.0f %% of the rate of the faster minimal relay\n", share)
	b.ReportMetric(share, "%-of-bound")
}

// What a Null keeps mail in.
const (
	onPebble = "pebble"
	onLog    = "log"
)

// The process of a Null: its next hop, its folder, what it keeps mail in.
const (
	nullEnv   = "POSTROAD_BENCH_NULL"
	nullDir   = "POSTROAD_BENCH_NULL_DIR"
	nullStore = "POSTROAD_BENCH_NULL_STORE"
)

// runNull says its address on its output and relays until it is killed.
func runNull(next string) {
	var store keeper
	var err error
	dir := os.Getenv(nullDir)
	if os.Getenv(nullStore) == onLog {
		store, err = newJournal(dir)
	} else {
		store, err = newPebbleKeeper(dir)
	}
	var n *Null
	if err == nil {
		n, err = NewNull(store, next)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(n.Address())
	n.Serve()
}

func startNull(tb testing.TB, store, next string) relay {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), nullEnv+"="+next, nullDir+"="+tb.TempDir(), nullStore+"="+store)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		tb.Fatalf("the null relay did not start: %v", err)
	}
	return relay{store, strings.TrimSpace(address), func() []int { return []int{cmd.Process.Pid} }, func() {}, ""}
}

func TestNullRelays(t *testing.T) {
	for _, store := range []string{onPebble, onLog} {
		t.Run(store, func(t *testing.T) {
			sink, err := NewSink(200)
			if err != nil {
				t.Fatal(err)
			}
			defer sink.Close()
			null := startNull(t, store, sink.Address())
			if _, err := (Load{Target: null.address, Messages: 200, Size: 3000, Sessions: 4, PerConn: 30, To: "x@sink.test"}).Send(); err != nil {
				t.Fatal(err)
			}
			if _, dups, missing := sink.Wait(10 * time.Second); dups != 0 || missing != 0 {
				t.Errorf("%d duplicates, %d missing", dups, missing)
			}
			if got := sink.Tally(); got.Transactions != 200 || got.Recipients != 200 {
				t.Errorf("%+v", got)
			}
		})
	}
}

// TestFarLosesNothing sends through a long way; what comes out is whole.
func TestFarLosesNothing(t *testing.T) {
	sink, err := NewSink(20)
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	far, err := NewFar(sink.Address(), 2*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	if _, err := (Load{Target: far.Address(), Messages: 20, Size: 100 << 10, Sessions: 2, PerConn: 10, To: "x@sink.test", Rate: 1000}).Send(); err != nil {
		t.Fatal(err)
	}
	if _, dups, missing := sink.Wait(10 * time.Second); dups != 0 || missing != 0 || far.Connections() < 2 {
		t.Errorf("%d duplicates, %d missing, %d connections", dups, missing, far.Connections())
	}
}

func TestSendOneReachesAll(t *testing.T) {
	sink, err := NewSink(1)
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Close()
	if err := SendOne(sink.Address(), 1000, addresses(1201, 50)); err != nil {
		t.Fatal(err)
	}
	if got := sink.Tally(); got.Transactions != 1 || got.Recipients != 1201 {
		t.Errorf("%+v", got)
	}
}
