package main

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// reviewingDirectory answers a review with the number of changes in it.
type reviewingDirectory struct{ fakeDirectory }

func (reviewingDirectory) Review(s grpc.BidiStreamingServer[directoryv1.ReviewRequest, directoryv1.ReviewResponse]) error {
	changes := 0
	for part, err := s.Recv(); err == nil; part, err = s.Recv() {
		changes += len(part.GetChanges())
	}
	return s.Send(&directoryv1.ReviewResponse{Warnings: []string{fmt.Sprintf("the node has reviewed %d", changes)}})
}

// The fake refuses the dry run for the name "secret", as a node does for a viewer.
func TestAViewerGetsTheReviewOfTheNode(t *testing.T) {
	organization := &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: "Organization", Name: "example", Guid: "00000000-0000-0000-0000-000000000001"},
		Spec:     &directoryv1.Object_Organization{Organization: &directoryv1.Organization{}},
	}
	s := grpc.NewServer()
	directoryv1.RegisterDirectoryServiceServer(s, reviewingDirectory{fakeDirectory{&fakeNode{name: "paris-1", future: organization}}})
	code, _, stderr := run(t, "{kind: Device, name: secret, spec: {addresses: [10.0.0.7]}}", "--endpoint", serveOnSocket(t, s), "diff", "-f", "-")
	if code != exitFailed || !strings.Contains(stderr, "warning: the node has reviewed 1") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
