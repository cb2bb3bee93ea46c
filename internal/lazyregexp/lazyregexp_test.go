package lazyregexp

import "testing"

func TestCompilesOnce(t *testing.T) {
	digits := New(`^\d+$`)
	if first := digits(); first != digits() || !first.MatchString("250") || first.MatchString("OK") {
		t.Errorf("got %v, and then %v", first, digits())
	}
}
