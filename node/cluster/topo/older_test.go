package topo

import "testing"

func TestVersionsBeforeDegradedLinks(t *testing.T) {
	for version, want := range map[string]bool{
		"0.5.0": true, "0.6.0": true, "0.6.12": true, "0.6.0-dev+3f9a1c2e": true,
		"0.7.0-dev+3f9a1c2e": false, "0.7.0": false, "0.10.0": false, "0.60.0": false, "1.2.0": false, "99.0.0": false, "0.": false, "": false,
	} {
		if got := predatesDegraded(version); got != want {
			t.Errorf("%q: %v, want %v", version, got, want)
		}
	}
}
