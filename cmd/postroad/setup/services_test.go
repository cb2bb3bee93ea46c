package setup

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node"
)

func awaitListenerAt(t *testing.T, metrics string) (printed string, err error) {
	var out strings.Builder
	h := &Host{root: t.TempDir(), executable: t.TempDir() + "/postroad", Out: &out}
	if err := os.MkdirAll(h.etc(), 0o755); err != nil {
		t.Fatal(err)
	}
	config := append(h.nodeConfig("example", "relay", []string{"https://127.0.0.1:2379"}), "metrics: '"+metrics+"'\n"...)
	if err := os.WriteFile(h.etc("node.yaml"), config, 0o644); err != nil {
		t.Fatal(err)
	}
	err = launcher{services: supervised{}, host: h}.awaitListener(t.Context())
	return out.String(), err
}

func TestSetupFailsOnlyForAClosedListener(t *testing.T) {
	for reason, fails := range map[string]bool{"": false, phrase.VirtualServerPaused: false, phrase.VirtualServerFailed: true} {
		var answered atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if answered.Swap(true) { // A later query that fails must not pass for a healthy node.
				panic(http.ErrAbortHandler)
			}
			w.Header().Set(node.PhaseHeader, string(node.Started))
			if reason != "" {
				http.Error(w, reason, http.StatusServiceUnavailable)
			}
		}))
		printed, err := awaitListenerAt(t, server.Listener.Addr().String())
		server.Close()
		if (err != nil) != fails || printed != "" {
			t.Errorf("for the reason %q, setup printed %q and returned %v", reason, printed, err)
		}
	}
}

func TestSetupSaysThatItCannotCheckTheListener(t *testing.T) {
	if printed, err := awaitListenerAt(t, "off"); err != nil || !strings.Contains(printed, "unknown") {
		t.Errorf("setup printed %q and returned %v", printed, err)
	}
}
