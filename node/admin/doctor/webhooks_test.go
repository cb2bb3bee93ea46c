package doctor

import (
	"fmt"
	"testing"
	"time"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

func TestWebhookBacklogs(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	for name, c := range map[string]struct {
		status *nodev1.WebhookStatus
		want   string
	}{
		"idle":        {&nodev1.WebhookStatus{}, ""},
		"restarting":  {&nodev1.WebhookStatus{Backlog: 9, OldestUnixMs: ago(time.Second), FailingSinceUnixMs: ago(time.Second)}, ""},
		"away":        {&nodev1.WebhookStatus{Backlog: 9, FailingSinceUnixMs: ago(time.Hour), LastError: "e", Cure: "c"}, "webhook-failing RESULT_FAIL"},
		"refuses one": {&nodev1.WebhookStatus{Backlog: 1, OldestUnixMs: ago(time.Hour), LastError: "e", Cure: "c"}, "webhook-failing RESULT_WARN"},
		"slow":        {&nodev1.WebhookStatus{Backlog: 9, OldestUnixMs: ago(time.Hour)}, "webhook-failing RESULT_WARN"},
		"dropped":     {&nodev1.WebhookStatus{Dropped: 2, LastDropUnixMs: ago(time.Hour)}, "webhook-dropped RESULT_WARN"},
		"long ago":    {&nodev1.WebhookStatus{Dropped: 2, LastDropUnixMs: ago(25 * time.Hour)}, ""},
	} {
		got := ""
		for _, f := range Webhooks([]*nodev1.WebhookStatus{c.status}, now) {
			got += fmt.Sprint(f.Code, " ", f.Result)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
