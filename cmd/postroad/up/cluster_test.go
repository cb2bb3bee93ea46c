package up

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/directory"
)

// A start waits for etcd, but not for longer than it was told, nor after an answer.
func TestUntilAnswered(t *testing.T) {
	away := fmt.Errorf("list: %w", directory.ErrUnavailable)
	refused := errors.New("refused")
	for _, tc := range []struct {
		name    string
		answers []error
		endsAt  int // the request during which the time is over; 0: none
		want    error
	}{
		{"at once", []error{nil}, 0, nil},
		{"slow start", []error{away, away, nil}, 0, nil},
		{"slow start, then an error", []error{away, refused}, 0, refused},
		{"never", []error{away, away, away}, 3, away},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ctx, end := context.WithCancel(t.Context())
			defer end()
			asked := 0
			err := pace.Retry(ctx, 0, etcdIsStarting, func(ctx context.Context) error {
				asked++
				if asked == tc.endsAt {
					end()
				}
				return tc.answers[asked-1]
			})
			if err != tc.want || asked != len(tc.answers) {
				t.Errorf("%v after %d requests, want %v after %d", err, asked, tc.want, len(tc.answers))
			}
		})
	}
}

func TestNodesBootInTurns(t *testing.T) {
	for _, tc := range []struct{ nodes, failing, started, most int }{{3, -1, 3, 3}, {200, -1, 200, 8}, {200, 10, 18, 8}} {
		var started, ready, most int
		err := inTurns(tc.nodes, func(int) error {
			started++
			most = max(most, started-ready)
			return nil
		}, func(i int) error {
			ready++
			if i == tc.failing {
				return errors.New("not ready")
			}
			return nil
		})
		if started != tc.started || most != tc.most || (err == nil) != (ready == tc.nodes) {
			t.Errorf("%+v: %d started, %d at a time, %d awaited: %v", tc, started, most, ready, err)
		}
	}
}
