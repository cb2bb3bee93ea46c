package main

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// The nodes whose names sort first may all be behind firewalls.
func TestNewContextBeginsWithTheAskedNode(t *testing.T) {
	var servers []*directory.Object
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "mx", "zurich"} {
		spec := &directoryv1.Server{AdminAddress: name + ":1", Perimeter: name == "mx"}
		servers = append(servers, &directory.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Server{Server: spec}})
	}
	for asked, want := range map[string]string{"zurich": "zurich:1 b:1 c:1 d:1 e:1", "mx": "b:1 c:1 d:1 e:1 f:1"} {
		if got := strings.Join(defaultEndpoints(servers, asked, map[string]string{"a": "timeout"}), " "); got != want {
			t.Errorf("asking %s gives %s, want %s", asked, got, want)
		}
	}
}
