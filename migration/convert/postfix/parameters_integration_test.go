//go:build integration

package postfix

import (
	"strings"
	"testing"
)

// Each parameter of Postfix is changed in a site that uses many features. If the converter then misses nothing,
// a differential case or a row that gives the reason must stand behind that.
func TestEveryClaimIsEarned(t *testing.T) {
	for _, claim := range unearned(t, differential(t), "*") {
		t.Error(claim)
	}
}

// The converter reports on the first parameter itself, and the second has a row of the kind same.
func TestClaimWithoutItsCaseIsFound(t *testing.T) {
	for _, name := range []string{"message_size_limit", "disable_vrfy_command"} {
		cases := differential(t)
		delete(cases, name)
		if claims := unearned(t, cases, name); len(claims) == 0 || !strings.HasPrefix(claims[0], name) {
			t.Errorf("without a case for %s, the check finds %q", name, claims)
		}
	}
}
