package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// reviewTimeout keeps a silent node from delaying a repair.
const reviewTimeout = 2 * time.Second

// reviewedNodes is the [review.Nodes] of one review. It asks each question once, and waits only once for a silent node.
type reviewedNodes struct {
	s *Server

	mu     sync.Mutex
	silent map[string]string

	statuses answer[[]*nodev1.StatusResponse]
	queued   answer[map[string]review.Queues]

	sessions answer[deviceRecords]
}

func (s *Server) reviewedNodes() *reviewedNodes {
	return &reviewedNodes{s: s, silent: map[string]string{}}
}

// askBefore asks what a change of these kinds can make unanswerable.
func (n *reviewedNodes) askBefore(ctx context.Context, kinds []string) {
	var asking sync.WaitGroup
	if slices.Contains(kinds, directory.KindOrganization) {
		asking.Go(func() { n.Statuses(ctx) })
	}
	if slices.ContainsFunc(kinds, review.MovesQueuedMail) {
		asking.Go(func() { n.Queued(ctx) })
	}
	if slices.Contains(kinds, directory.KindServer) || slices.Contains(kinds, directory.KindRoutingGroup) {
		asking.Go(func() { n.Sessions(ctx) })
	}
	asking.Wait()
}

// answer is that of all nodes to one question.
type answer[T any] struct {
	once    sync.Once
	value   T
	missing map[string]string
}

// get asks at the first call. ask gets the nodes that it need not wait for, and returns the others that have not answered.
func (a *answer[T]) get(ctx context.Context, n *reviewedNodes, ask func(ctx context.Context, silent map[string]string) (T, map[string]string),
) (T, map[string]string) {
	a.once.Do(func() {
		limit := reviewTimeout
		if deadline, ok := ctx.Deadline(); ok { // The change itself needs time too.
			limit = min(limit, time.Until(deadline)/3)
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		n.mu.Lock()
		silent := maps.Clone(n.silent)
		n.mu.Unlock()
		began := time.Now()
		var missing map[string]string
		a.value, missing = ask(ctx, silent)
		a.missing = silent
		maps.Copy(a.missing, missing)
		if time.Since(began) > limit/2 { // A node that refuses one question at once may answer the next.
			n.mu.Lock()
			defer n.mu.Unlock()
			maps.Copy(n.silent, missing)
			delete(n.silent, n.s.cfg.Node.Status().GetName()) // Slow queues say nothing of its other answers.
		}
	})
	return a.value, a.missing
}

func (n *reviewedNodes) Statuses(ctx context.Context) ([]*nodev1.StatusResponse, map[string]string) {
	return n.statuses.get(ctx, n, func(ctx context.Context, silent map[string]string) ([]*nodev1.StatusResponse, map[string]string) {
		return n.s.askStatuses(ctx, &nodev1.StatusRequest{Vocabulary: true}, silent)
	})
}

func (n *reviewedNodes) Queued(ctx context.Context) (map[string]review.Queues, map[string]string) {
	queues, missing := n.queued.get(ctx, n, n.s.askQueues)
	return queues, n.s.joinedOf(missing)
}

func (n *reviewedNodes) Files(ctx context.Context, paths map[string][]string) (map[string][]doctorv1.FileState, map[string]string) {
	var files answer[map[string][]doctorv1.FileState] // It is not kept, because it holds only for these paths.
	states, missing := files.get(ctx, n, func(ctx context.Context, silent map[string]string) (map[string][]doctorv1.FileState, map[string]string) {
		return n.s.askFiles(ctx, paths, silent)
	})
	return states, n.s.joinedOf(missing)
}

func (n *reviewedNodes) Members(ctx context.Context) []*directoryv1.Member { return n.s.members(ctx)() }

// refusePerimeter returns an error if the caller is a node in the perimeter. what completes "so it is not told of ...".
func (s *Server) refusePerimeter(ctx context.Context, code codes.Code, what string) error {
	if !s.fromNode(ctx) {
		return nil
	}
	name, _ := trust.NameOf(certificate(ctx))
	if caller, _ := s.cfg.Configuration().Server(name.Name); !directory.Exposed(caller.Spec) {
		return nil
	}
	return status.Errorf(code, "Server/%s is in the perimeter, so it is not told of %s", name.Name, what)
}
