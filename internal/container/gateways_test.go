package container

import (
	"fmt"
	"slices"
	"testing"
)

func TestGateways(t *testing.T) {
	const (
		head    = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
		onLink4 = "eth0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n"
		zero    = "00000000000000000000000000000000"
		counts  = " 00000400 00000001 00000000 00000003 "
		onLink6 = "fd000001000000000000000000000000 40 " + zero + " 00 " + zero + counts + "eth0\n" +
			"fe800000000000000000000000000000 40 " + zero + " 00 " + zero + counts + "eth0\n" +
			"fd000001000000000000000000000002 80 " + zero + " 00 " + zero + counts + "eth0\n" +
			zero + " 00 " + zero + " 00 " + zero + counts + "lo\n"
	)
	default6 := func(via string) string { return zero + " 00 " + zero + " 00 " + via + counts + "eth0\n" }
	for name, c := range map[string]struct{ four, six, want string }{
		"no tables":            {want: "[]"},
		"an internal network":  {head + onLink4, onLink6, "[]"},
		"Docker's bridge":      {head + "eth0\t00000000\t010011AC\t0003\t0\t0\t0\t00000000\t0\t0\t0\n" + onLink4, "", "[172.17.0.1]"},
		"half of the Internet": {head + "eth0\t00000000\t010011AC\t0003\t0\t0\t0\t00000080\t0\t0\t0\n", "", "[]"},
		"IPv6":                 {"", onLink6 + default6("fd000001000000000000000000000001"), "[fd00:1::1]"},
		"a link-local gateway": {"", onLink6 + default6("fe800000000000000000000000000001"), "[fd00:1::1 fe80::1]"},
		"damaged lines":        {"eth0 00000000\n", default6("xyz"), "[]"},
	} {
		if got := fmt.Sprint(gatewaysOf(slices.Concat(parseRoutes4(c.four), parseRoutes6(c.six)))); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
