package setup

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// reviewingNode gives its refusals first, and then finds a loss in every change.
type reviewingNode struct {
	directoryv1.UnimplementedDirectoryServiceServer
	refusals chan codes.Code
	// asked gets the changes of each call.
	asked chan []*directoryv1.Change
	// meanwhile runs during each call that is answered. It may be nil.
	meanwhile func()
}

func (n *reviewingNode) Review(s grpc.BidiStreamingServer[directoryv1.ReviewRequest, directoryv1.ReviewResponse]) error {
	var changes []*directoryv1.Change
	for {
		part, err := s.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		changes = append(changes, part.GetChanges()...)
	}
	n.asked <- changes
	if len(n.refusals) > 0 {
		return status.Error(<-n.refusals, "not now")
	}
	if n.meanwhile != nil {
		n.meanwhile()
	}
	return s.Send(&directoryv1.ReviewResponse{Warnings: []string{"the scanner is refused", "a remark"}, Losses: 1})
}

// besideNode returns a follower with a node, and a function that applies a file and returns the log.
func besideNode(t *testing.T, refusals ...codes.Code) (*reviewingNode, unclosed, func(file string) string) {
	n := &reviewingNode{refusals: make(chan codes.Code, len(refusals)), asked: make(chan []*directoryv1.Change, 10)}
	for _, code := range refusals {
		n.refusals <- code
	}
	l := bufconn.Listen(1 << 16)
	server := grpc.NewServer()
	directoryv1.RegisterDirectoryServiceServer(server, n)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	f, d := newFollower(t)
	f.node = func() (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	}
	return n, d, func(file string) string {
		var log strings.Builder
		f.host.Out = &log
		putFile(t, f.host.File, file)
		noError(t, f.applyFile(t.Context(), d, f.host.followed().Read()))
		return log.String()
	}
}

const (
	harmlessFile = "{kind: Schedule, name: night, spec: {open: [Mon-Fri 20:00-23:00]}}"
	bouncingFile = "{kind: SMTPConnector, name: internet, spec: {routingGroup: office, smartHosts: ['[192.0.2.1]'], addressSpaces: ['SMTP:*'], " +
		"restrictions: {maxMessageSize: 1MiB}}}"
)

func TestTheNodeReviewsAFileOnceBeforeItIsApplied(t *testing.T) {
	n, d, apply := besideNode(t)
	n.meanwhile = func() {
		if _, err := d.Get(t.Context(), directory.KindAccount, "shop"); !errors.Is(err, directory.ErrNotFound) {
			t.Errorf("the change was made before its review: %v", err)
		}
	}
	const file = "{kind: Account, name: shop, spec: {password: Correct-Horse-7-Battery}}"
	log := apply(file)
	if strings.Count(log, "Warning: the scanner is refused; to undo the change, put the earlier content of ") != 1 || strings.Count(log, "Warning: a remark\n") != 1 {
		t.Errorf("the log is\n%s", log)
	}
	if sent := <-n.asked; len(sent) != 1 || directory.HasSecrets(sent[0].GetAfter()) {
		t.Errorf("the node got %v", sent)
	}
	if stored, err := d.Get(t.Context(), directory.KindAccount, "shop"); err != nil || !directory.HasSecrets(stored) {
		t.Errorf("the account has lost its password: %v", err)
	}
	if log := apply(file); len(n.asked) > 0 || strings.Contains(log, "Warning") {
		t.Errorf("an unchanged file was reviewed:\n%s", log)
	}
}

func TestReviewOfAFileWhileTheNodeCannotAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		refusal       codes.Code
		file, warning string
		calls         int
	}{
		"a harmless change does not wait": {codes.Unavailable, harmlessFile, "", 1},
		"a risky change waits":            {codes.Unavailable, bouncingFile, "the scanner is refused", 2},
		"an older node":                   {codes.Unimplemented, bouncingFile, "may leave queued mail waiting", 1},
	} {
		t.Run(name, func(t *testing.T) {
			n, _, apply := besideNode(t, c.refusal)
			log := apply(c.file)
			if len(n.asked) != c.calls || !strings.Contains(log, c.warning) || c.warning == "" && strings.Contains(log, "Warning") {
				t.Errorf("after %d calls, the log is\n%s", len(n.asked), log)
			}
		})
	}
}
