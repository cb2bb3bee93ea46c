package gossip

import (
	"net/netip"
	"testing"
	"time"
)

func TestOnlyAProcessThatReturnsIsAClone(t *testing.T) {
	process := func(started int64, address string) Process {
		return Process{time.Unix(started, 0), netip.MustParseAddr(address)}
	}
	original, moved := process(100, "192.0.2.1"), process(100, "192.0.2.9")
	restarted := process(200, "192.0.2.1")
	earlierClock := process(50, "192.0.2.1")
	copied := process(300, "192.0.2.2")
	for name, c := range map[string]struct {
		streams []Process
		want    [2]Process
	}{
		"the stream breaks":          {streams: []Process{original, original}},
		"the address changes":        {streams: []Process{original, moved, original}},
		"the node restarts":          {streams: []Process{original, restarted, restarted, earlierClock}},
		"the host is replaced":       {streams: []Process{original, copied, copied}},
		"the original returns":       {[]Process{original, copied, original}, [2]Process{original, copied}},
		"the copy returns":           {[]Process{copied, original, copied}, [2]Process{original, copied}},
		"the original has restarted": {[]Process{original, copied, restarted, copied}, [2]Process{restarted, copied}},
	} {
		var witness clones
		var got [2]Process
		for _, p := range c.streams {
			if found, ok := witness.spoke(serverB, p, time.Unix(1000, 0)); ok {
				got = [2]Process{found.Older, found.Newer}
			}
		}
		if got != c.want {
			t.Errorf("%s: found %v, want %v", name, got, c.want)
		}
	}
}
