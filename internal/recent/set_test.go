package recent

import "testing"

// Bound on the keys of a set.
func TestASetKeepsTheLatestKeys(t *testing.T) {
	var s Set[int]
	const last = 3 * Remembered
	for key := range last + 1 {
		if !s.Add(key) {
			t.Fatalf("%d is not new", key)
		}
	}
	if n := len(s.now) + len(s.before); n > 2*Remembered {
		t.Errorf("the set has %d keys", n)
	}
	if s.Add(last) || s.Add(last-Remembered) || !s.Add(0) {
		t.Error("want the latest keys kept, and the first one forgotten")
	}
}
