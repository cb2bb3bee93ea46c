package member

import (
	"time"
	_ "unsafe" // go:linkname needs it.
)

// proberInterval is how often etcd measures the round trip and the clock of each peer. etcd has no setting for it.
// TestIdleMembersOpenNoConnections in test/e2e/branches fails if a new etcd has renamed the variable.
//
//go:linkname proberInterval go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp.proberInterval
var proberInterval time.Duration

// ProbeRarely must be called before the process starts its first member. etcd makes a TLS connection
// for each probe, which at its own pace of four seconds costs 270 MB a day for each pair of members.
// Only a metric and the warning about clocks use the result. Elections depend on the heartbeat alone.
func ProbeRarely() { proberInterval = 2 * time.Minute }
