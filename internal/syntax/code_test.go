package syntax

import "testing"

// A login is the client's own text, and must not become a flag of the command that an operator pastes.
func TestOperandNeverPassesForAFlag(t *testing.T) {
	for operand, want := range map[string]string{
		"scanner-2":      "block scanner-2 --account",
		"ada's scanner":  `block 'ada'\''s scanner' --account`,
		"--endpoint=x:1": "block --account -- --endpoint=x:1",
	} {
		if got := CommandOn("block", operand, "--account"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
