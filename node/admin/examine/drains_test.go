package examine

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestDrainedFor(t *testing.T) {
	objects, err := document.DecodeYAML(strings.NewReader(`
- {kind: SMTPConnector, name: first, spec: {drain: hard, drainNote: {at: "2026-05-04T10:00:00Z"}}}
- {kind: RoutingGroupConnector, name: second, spec: {drain: hard, drainNote: {at: "2026-05-04T11:00:00Z"}}}
- {kind: ForeignConnector, name: ahead, spec: {drain: hard, drainNote: {at: "2027-05-04T11:00:00Z"}}}
- {kind: SMTPConnector, name: applied, spec: {drain: hard}}
`), "test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objects {
		o.Metadata.Guid = directory.GUID{1, byte(i)}.String()
	}
	conf, err := directory.NewConfiguration(1, objects)
	if err != nil {
		t.Fatal(err)
	}
	noon := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	for names, want := range map[string]time.Duration{"first": 2 * time.Hour, "first second": time.Hour, "ahead": 0, "applied": 0, "deleted": 0, "": 0} {
		if got := drainedFor(conf, strings.Fields(names), noon); got != want {
			t.Errorf("%q: %v, want %v", names, got, want)
		}
	}
}
