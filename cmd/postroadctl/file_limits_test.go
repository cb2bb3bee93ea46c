package main

import "testing"

func TestTheLimitOfFilesFollowsTheMemory(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ memory, apply, compare int64 }{
		{0, 0, 64 * mib}, {768 * mib, 32 * mib, 32 * mib}, {12288 * mib, 512 * mib, 64 * mib},
	} {
		if apply, compare := applyLimit(c.memory).Octets, compareLimit(c.memory).Octets; apply != c.apply || compare != c.compare {
			t.Errorf("%+v: got %d and %d", c, apply, compare)
		}
	}
}
