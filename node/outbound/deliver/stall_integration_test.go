//go:build integration

package deliver

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"
)

// Loopback keeps segments merged, as virtual network cards do.
func TestSmallPacketsAreNotMerged(t *testing.T) {
	near, far := overFilter(t, true)
	sent := strings.Repeat("all of this must arrive\r\n", 200_000)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer near.Close()
	writer.Go(func() { _, _ = near.Write([]byte(sent)) })
	_ = far.SetReadDeadline(time.Now().Add(time.Minute))
	got := make([]byte, len(sent))
	if n, err := io.ReadFull(far, got); err != nil || string(got) != sent {
		t.Errorf("%d of %d octets arrived: %v", n, len(sent), err)
	}
}

func TestKernelTellsOfLostPackets(t *testing.T) {
	near, _ := overFilter(t, false)
	sendUntil := func(octets int, ok func(flow) bool) {
		t.Helper()
		if _, err := near.Write(make([]byte, octets)); err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			if f, _ := tcpFlow(near); ok(f) {
				return
			} else if time.Now().After(end) {
				t.Fatalf("after %d octets: %+v", octets, f)
			}
		}
	}
	sendUntil(100, func(f flow) bool { return f.acked >= 100 && !f.repeating })
	sendUntil(5000, func(f flow) bool { return f.acked < 5000 && f.repeating })
}
