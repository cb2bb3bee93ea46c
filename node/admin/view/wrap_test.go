package view

import (
	"strings"
	"testing"
)

func TestWrapKeepsAPipelineOnOneLine(t *testing.T) {
	long := strings.Repeat("word ", 20)
	pipeline := "`" + long + "| cat`;"
	if got := Wrap("  ", "Run "+pipeline+" then wait."); got != "  Run\n  "+pipeline+"\n  then wait.\n" {
		t.Errorf("got %q", got)
	}
	if got := Wrap("", "`"+long+"| never closed"); strings.Count(got, "\n") != 2 {
		t.Errorf("got %q", got)
	}
}
