package main

import (
	"testing"

	"github.com/postroad/postroad/node/authority/member"
)

// --perimeter takes a server's name in every way that postroadctl does.
func TestPerimeterTakesAnySpelling(t *testing.T) {
	for _, typed := range []string{"mx-1", "MX-1", " mx-1", "Server/mx-1"} {
		if p := (member.Perimeter{Servers: serverNames([]string{typed})}); !p.Has("mx-1") || p.Has("mx-10") {
			t.Errorf("--perimeter %q names %q", typed, p.Servers)
		}
	}
}
