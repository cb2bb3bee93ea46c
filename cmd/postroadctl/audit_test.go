package main

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/admin/client"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// fakeAudit has one record. The user that it is asked for decides what the answer lacks.
type fakeAudit struct {
	auditv1.UnimplementedAuditServiceServer
}

func (fakeAudit) ListRecords(ctx context.Context, req *auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error) {
	m := &auditv1.ListRecordsResponse{Records: []*auditv1.Record{{
		FirstUnixMs: 1777896000000, LastUnixMs: 1777897800000, Count: 3, Who: "ada", Origin: auditv1.Origin_ORIGIN_CONSOLE, Address: "192.0.2.1", Node: "paris-1",
		Command: client.ClaimOf(ctx).Command, Method: "QueueService/Act", Target: "delete messages", Filter: "size>0", Scope: "all nodes",
		Outcome: auditv1.Outcome_OUTCOME_PARTIAL, Result: "2 messages", SilentNodes: []string{"oslo-1"}, Reason: "=1+1",
	}}}
	switch req.GetUser() {
	case "silent":
		m.Missing = map[string]string{"oslo-1": "refused"}
	case "gap":
		m.Incomplete = map[string]string{"oslo-1": "the disk was full"}
	case "new":
		m.BeginUnixMs = map[string]int64{"oslo-1": 1777896000000, "paris-1": 1777896000001}
	case "many":
		m.Limited, m.NextBeforeUnixMs = true, 1777896000001
	}
	return m, nil
}

func TestDirectoryLogOfAllNodes(t *testing.T) {
	s := grpc.NewServer()
	auditv1.RegisterAuditServiceServer(s, fakeAudit{})
	socket := serveOnSocket(t, s)
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--since 30d", exitOK, "2026-05-04 12:30:00 ada console, 192.0.2.1 paris-1 directory log Act delete messages with the filter size>0 on all nodes " +
			"partial: 2 messages; no answer from oslo-1 (3 times since 2026-05-04 12:00:00) =1+1"},
		{"--csv", exitOK, ",'=1+1,3,2026-05-04T12:00:00Z,"},
		{"--user silent", exitPartial, "no answer from oslo-1: refused"},
		{"--user silent --csv", exitPartial, ",incomplete,oslo-1 did not answer: refused"},
		{"--user gap -o json", exitPartial, `"oslo-1": "the disk was full"`},
		{"--user many --limit 1", exitOK, "ask again until 2026-05-04T12:00:00.001Z"},
		{"--user many", exitPartial, "the list lacks older records"},
		{"--user new", exitOK, "The records of oslo-1, paris-1 begin on 2026-05-04."},
		{"--user new --csv", exitOK, `,begin,"The records of oslo-1, paris-1 begin on 2026-05-04."`},
		{"--since soon", exitUsage, "--since soon: must be how long ago"},
		{"--since 1h --until 2h", exitUsage, "must be later than --since"},
		{"--csv -o json", exitUsage, "contradict each other"},
	} {
		code, stdout, stderr := run(t, "", append([]string{"directory", "log", "--endpoint", socket}, strings.Fields(c.args)...)...)
		if said := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(said, c.want) {
			t.Errorf("%s: exit code %d and %q, want %d and %q", c.args, code, said, c.code, c.want)
		}
	}
}
