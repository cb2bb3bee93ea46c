package view

import (
	"fmt"
	"strings"
	"testing"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Bound on the removed hosts that a text names.
func TestTheLatestRemovedHostsAreNamed(t *testing.T) {
	var hosts []*handoverv1.RemovedHost
	for i := range 12 {
		hosts = append(hosts, &handoverv1.RemovedHost{Name: fmt.Sprint("pod\n", i)})
	}
	lines := strings.Split(Untracked(hosts), "\n")
	if len(lines) != 12 || !strings.Contains(lines[9], "11 was removed") || !strings.Contains(lines[10], "2 hosts") || Untracked(nil) != "" {
		t.Errorf("%q", lines)
	}
}

func TestARemovedHostMakesNoFileIncomplete(t *testing.T) {
	hosts := []*handoverv1.RemovedHost{{Name: "oslo-2"}}
	for _, file := range [][]byte{TopCSV(&trackingv1.TopResponse{Removed: hosts}, 0, true), AuditCSV(&auditv1.ListRecordsResponse{Removed: hosts})} {
		if text := string(file); !strings.Contains(text, "removed,") || !strings.Contains(text, "oslo-2") || strings.Contains(text, "incomplete") {
			t.Errorf("%q", text)
		}
	}
}
