package changes

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/budget"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Bound on a change that a node proposes to a member: it claims twice its decoded size from a budget of the member's own,
// and is at most a quarter of the memory. Beyond the bound, the change fails.
func TestAProposalIsBoundedByWhatItBecomes(t *testing.T) {
	memory := budget.New(64 << 20)
	receive := func(p *changev1.Proposal) (*budget.Claim, error) {
		var chunks [][]byte
		if err := sendChunks(p, func(chunk []byte) error { chunks = append(chunks, chunk); return nil }); err != nil {
			t.Fatal(err)
		}
		claim := memory.Open(budget.SignedIn, "paris-1")
		return claim, receiveChunks(new(changev1.Proposal), memory, claim, func() ([]byte, error) {
			if len(chunks) == 0 {
				return nil, io.EOF
			}
			next := chunks[0]
			chunks = chunks[1:]
			return next, nil
		})
	}
	for name, p := range map[string]*changev1.Proposal{
		"long":  {TrustRecord: make([]byte, 17<<20)},
		"heavy": {Objects: make([]*directoryv1.Object, 500_000)},
	} {
		claim, err := receive(p)
		claim.Release()
		if err == nil || !strings.Contains(err.Error(), "several parts") {
			t.Errorf("a %s proposal: %v", name, err)
		}
	}
	large := &changev1.Proposal{TrustRecord: make([]byte, 8<<20)}
	if _, err := receive(large); err != nil {
		t.Fatal(err)
	}
	if _, err := receive(large); !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("a second large proposal at once: %v", err)
	}
	if _, err := receive(&changev1.Proposal{TrustRecord: []byte("small")}); err != nil {
		t.Errorf("a small proposal meanwhile: %v", err)
	}
}
