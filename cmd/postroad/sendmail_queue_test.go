package main

import (
	"testing"

	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestMailqTotals(t *testing.T) {
	const pickup = verify.FolderKind + "pickup folder"
	type queues = []*queuev1.Queue
	for name, c := range map[string]struct {
		stored int64
		queues queues
		want   string
	}{
		"empty after an error": {0, queues{{LastError: "451 later"}}, "0\nMail queue is empty"},
		"two destinations":     {1, queues{{Messages: 1}, {Messages: 1}}, "1\n-- 0 Kbytes in 1 Request."},
		"no separators":        {1234567, queues{{Messages: 1234567, Bytes: 1 << 32}}, "1234567\n-- 4194304 Kbytes in 1234567 Requests."},
		"spool not counted":    {0, queues{{Messages: 5}}, "5\n-- 0 Kbytes in 5 Requests."},
		"queues not loaded":    {5, nil, "5\n-- 0 Kbytes in 5 Requests."},
		"files":                {1, queues{{Messages: 1}, {Kind: pickup, Messages: 2, LastError: "refused"}}, "3\n-- 0 Kbytes in 3 Requests."},
		"unreadable folder":    {0, queues{{Kind: pickup, LastError: "permission denied"}}, ""},
	} {
		got, err := mailqTotals(&queuev1.ListResponse{
			Queues: c.queues, Stored: map[string]int64{"": c.stored}, Entries: map[string]int64{"": verify.Entries(c.queues)},
		})
		if (err != nil) != (c.want == "") || err == nil && got != "\n\t\tTotal requests: "+c.want+"\n" {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}
