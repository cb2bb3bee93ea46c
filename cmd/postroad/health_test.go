package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/node"
)

// Without --ready, the exit code is the one that earlier versions gave in the same state.
func TestHealthOfEachState(t *testing.T) {
	for _, tc := range []struct {
		state       string
		phase       node.Phase // empty: an older node
		code        int
		body        string
		live, ready bool
		words       string
	}{
		{"sound", node.Started, 200, "ready", true, true, "The node accepts mail."},
		{"drained", node.Started, 503, "the node is drained", true, false, "does not accept mail: the node is drained"},
		{"starting", node.Starting, 503, "booting: reached spool", false, false, "does not accept mail: booting"},
		{"withdrawn", node.Withdrawn, 503, "its certificate is withdrawn", false, false, "withdrawn"},
		{"older and started", "", 200, "ready", true, false, "does not say whether"},
		{"older and starting", "", 503, "booting: reached spool", false, false, "booting"},
		{"another program", "", 404, "", false, false, "404"},
	} {
		t.Run(tc.state, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if tc.phase != "" {
					w.Header().Set(node.PhaseHeader, string(tc.phase))
				}
				w.WriteHeader(tc.code)
				fmt.Fprintln(w, tc.body)
			}))
			defer server.Close()
			address := server.Listener.Addr().String()
			h, err := supervise.Ask(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			for mustBeReady, passes := range map[bool]bool{false: tc.live, true: tc.ready} {
				text, err := judgeHealth(h, mustBeReady)
				if (err == nil) != passes || !strings.Contains(fmt.Sprint(text, err), tc.words) {
					t.Errorf("with --ready=%v: %q, %v", mustBeReady, text, err)
				}
			}
			if _, err := supervise.Started(t.Context(), address); (err == nil) != tc.live {
				t.Errorf("the wait for the start gives %v", err)
			}
		})
	}
}
