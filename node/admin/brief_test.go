package admin

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/cluster/transport"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// fixedExaminer finds the same on each run.
type fixedExaminer struct {
	Examiner
	node  string
	found []doctor.Finding
}

func (f fixedExaminer) Examine(_ context.Context, codes []string) []*doctorv1.Finding {
	return doctor.Complete(codes, f.found, f.node)
}

func (fixedExaminer) Codes() []string { return nil }

func (fixedExaminer) VirtualServers(string) []string { return nil }

// soundEtcd has only members that answer.
type soundEtcd struct{ *fakeDirectory }

func (soundEtcd) Members(context.Context) []*directoryv1.Member {
	return []*directoryv1.Member{{Name: "a", Role: "leader"}}
}

func TestSurveyIsShortAndOpensNoConnection(t *testing.T) {
	w := newWorld(t)
	b := w.start(&fakeNode{name: "b"}, trustsNodes, func(c *Config) {
		c.Examiner = fixedExaminer{node: "b", found: []doctor.Finding{{Code: doctor.DiskFull, Result: doctor.Fail, Text: "The disk is full."}}}
	})
	var dials atomic.Int64
	a := w.start(&fakeNode{name: "a", peers: []Peer{{Name: "b", Address: b.address}}}, trustsNodes, func(c *Config) {
		c.Examiner, c.Directory = fixedExaminer{node: "a"}, soundEtcd{&fakeDirectory{}}
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			dials.Add(1)
			return transport.Dial(ctx, address)
		}
	})
	for range 3 {
		found, missing := a.Survey(t.Context(), []string{doctor.DiskFull, doctor.MailFrozen})
		ofB := slices.DeleteFunc(slices.Clone(found), func(f *doctorv1.Finding) bool { return !slices.Contains(f.GetNodes(), "b") })
		if len(ofB) != 1 || ofB[0].GetText() != "The disk is full." {
			t.Fatalf("got %v, want the failure in full and no pass", ofB)
		}
		if len(missing) > 0 || slices.ContainsFunc(found, doctor.Unknown) {
			t.Fatalf("a short answer was taken for a missing one: %v, %v", missing, found)
		}
	}
	if dials.Load() != 1 {
		t.Errorf("three surveys have opened %d connections, want 1", dials.Load())
	}
	a.Survey(t.Context(), []string{doctor.PathMTU})
	if dials.Load() == 1 {
		t.Error("the check of the path has opened no connection")
	}
}

func (fixedExaminer) Standing(context.Context) []*doctorv1.Finding { return nil }
