package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Import creates what has no problem, with a part for each entry, and holds all that prunes.
func (f fakeDirectory) Import(s grpc.BidiStreamingServer[directoryv1.ImportRequest, directoryv1.ImportResponse]) error {
	if f.old {
		return f.UnimplementedDirectoryServiceServer.Import(s)
	}
	req := &directoryv1.ImportRequest{}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		proto.Merge(req, m)
	}
	for _, e := range req.Entries {
		m := &directoryv1.ImportResponse{Notes: []*directoryv1.ImportNote{{Place: e.Place, Reason: e.Problem, Skipped: true}}}
		if e.Problem == "" {
			o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: "Recipient", Name: e.Recipient.Alias}, Spec: &directoryv1.Object_Recipient{Recipient: e.Recipient}}
			m = &directoryv1.ImportResponse{Part: &directoryv1.ApplyResponse{Changes: []*directoryv1.Change{{Action: directoryv1.Action_ACTION_CREATED, After: o}}}}
		}
		if err := s.Send(m); err != nil {
			return err
		}
	}
	last := &directoryv1.ImportResponse{Unchanged: 3, Part: &directoryv1.ApplyResponse{}}
	for _, rule := range req.HomeServers {
		last.Part.Warnings = append(last.Part.Warnings, fmt.Sprintf("%q is on %s", rule.Filter, rule.Server))
	}
	if req.Prune {
		last.Hold = &directoryv1.ImportHold{Reason: "too many would be deleted", Token: "c0ffee"}
	}
	return s.Send(last)
}

func TestImportRecipients(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	const table = "Alias;E-Mail;Shoe\x1b[2J\nada;ada@example.test;38\n"
	var said strings.Builder
	for _, c := range [][2]string{
		{table + `"bo`, ""},
		{table, "--dry-run"},
		{table, "-o name"},
		{"email\n\"", "-o yaml"},
		{table, "--prune"},
		{table, "--prune --source hr"},
		{table, `--home-server office="a:b":oslo-1 --home-server Server/paris-1`},
		{table, "--home-server office=Oslo"},
		{"email", ""},
		{"root: ada", ""},
		{"PK\x03\x04", ""},
	} {
		code, stdout, stderr := run(t, c[0], strings.Fields("import-recipients - "+c[1])...)
		fmt.Fprintf(&said, "$ import-recipients - %s <<< %q\n%s%sexit %d\n\n", c[1], c[0], stdout, marked(stderr), code)
	}
	golden(t, "import-recipients", said.String())
}

func TestImportIntoOlderNode(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1", old: true}).serve(t))
	if code, _, stderr := run(t, "ada@example.test", "import-recipients", "-"); code != exitFailed || !strings.Contains(stderr, "older version") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
