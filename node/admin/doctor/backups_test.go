package doctor

import (
	"strings"
	"testing"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestBackups(t *testing.T) {
	now := time.Date(2026, 6, 15, 12, 0, 0, 0, time.UTC)
	type states = []*directoryv1.Backups
	ms := now.UnixMilli()
	fresh := &directoryv1.Backups{Key: "k", NewestUnixMs: ms}
	for name, c := range map[string]struct {
		members states
		want    string
	}{
		"an older member": {states{nil}, ""},
		"no key":          {states{{}, nil}, NoRecoveryKey},
		"one member":      {states{fresh}, BackupsOnOneDisk},
		"one upgraded":    {states{fresh, nil, nil}, BackupsOnOneDisk},
		"two members":     {states{fresh, fresh}, ""},
		"a copy":          {states{{Key: "k", NewestUnixMs: ms, CopiedUnixMs: ms}}, ""},
		"a failing copy":  {states{{Key: "k", NewestUnixMs: ms, CopyFault: "no"}}, BackupCopyFails},
		"a full disk":     {states{fresh, {Key: "k", NewestUnixMs: ms, Fault: "no space"}}, BackupOverdue},
		"an old backup":   {states{fresh, {Key: "k", NewestUnixMs: now.Add(-27 * time.Hour).UnixMilli()}}, BackupOverdue},
		"an earlier root": {states{fresh, {Key: "k", NewestUnixMs: ms, RootOutdated: true}}, BackupOverdue},
	} {
		facts := ClusterFacts{Organization: &directoryv1.Object{}, Map: &topologyv1.ShowResponse{
			Groups: []*topologyv1.Group{{Servers: []*topologyv1.Server{{SmtpAddress: "192.0.2.1:25"}}}},
		}}
		for _, b := range c.members {
			facts.Members = append(facts.Members, &directoryv1.Member{Name: "m", Role: "follower", Backups: b})
		}
		var got []string
		for _, f := range facts.backups(now) {
			if f.Result == Warn {
				got = append(got, f.Code)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: warns of %v, want %q", name, got, c.want)
		}
	}
}
