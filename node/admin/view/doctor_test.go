package view

import (
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestATitleNamesItsNodeOnce(t *testing.T) {
	for _, c := range []struct {
		object string
		nodes  []string
		want   string
	}{
		{"Server/paris-1", []string{"paris-1"}, "code  Server/paris-1"},
		{"failed mail of paris-1", []string{"paris-1"}, "code  failed mail of paris-1"},
		{"Server/paris-1", []string{"oslo-1"}, "code  Server/paris-1  on oslo-1"},
		{"SMTPConnector/paris-1", []string{"paris-1"}, "code  SMTPConnector/paris-1  on paris-1"},
		{"example.com", nil, "code  example.com"},
	} {
		if got := findingTitle(&doctorv1.Finding{Code: "code", Object: c.object, Nodes: c.nodes}); got != c.want {
			t.Errorf("the title is %q, and should be %q", got, c.want)
		}
	}
}
