//go:build integration

package previous

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory/vocabulary"
	"github.com/postroad/postroad/test/e2e/harness"
)

// knows returns the vocabulary that the node of a host reports. The folder is that of [pair.dial].
func (p pair) knows(h *host, folder string) vocabulary.Vocabulary {
	p.t.Helper()
	node, err := nodev1.NewNodeServiceClient(p.dial(h, folder)).Status(p.t.Context(), &nodev1.StatusRequest{Vocabulary: true})
	harness.Must(p.t, err)
	// vocabulary.Of would answer for a silent node with vocabulary.Previous, which is under test.
	lines := node.GetVocabulary().GetLines()
	if len(lines) == 0 {
		p.t.Fatalf("%s reports no vocabulary", h.Name)
	}
	return vocabulary.Parse(lines)
}

// This release works out the vocabulary of the previous one from its own. A real node of that release must report exactly the same.
func previousVocabulary(t *testing.T, p pair) {
	old := p.here
	if old.release != previous {
		old = p.there
	}
	reported := p.knows(old, "vocabulary")
	if forgotten := linesBeyond(reported, vocabulary.Own()); len(forgotten) > 0 {
		t.Fatalf("no release may forget a term, but this one lacks %q", forgotten)
	}
	if !slices.Equal(vocabulary.Previous().Lines(), reported.Lines()) {
		t.Errorf("vocabulary.Previous differs from the previous release; in store/directory/vocabulary/vocabulary.go, write:\nvar sincePrevious = %#v",
			linesBeyond(vocabulary.Own(), reported))
	}
}

// linesBeyond returns the terms of v that other lacks, in the form of [vocabulary.Vocabulary.Lines].
func linesBeyond(v, other vocabulary.Vocabulary) []string {
	var terms []string
	for _, line := range v.Lines() {
		scope, words, _ := strings.Cut(line, " ")
		for word := range strings.FieldsSeq(words) {
			if term := scope + " " + word; !other.Covers(vocabulary.Parse([]string{term})) {
				terms = append(terms, term)
			}
		}
	}
	return vocabulary.Parse(terms).Lines()
}

// A node names the member of etcd only if that member knows fewer settings. Two releases may know the same.
func outdatedMember(t *testing.T, p pair) {
	want := "WARN etcd-outdated"
	if p.knows(p.hosts[0], "member").Covers(p.knows(p.here, "node")) {
		want = "0 warnings, 1 passed"
	}
	harness.Shows(t, within, func() string { return harness.OneLine(p.ask(p.here, "doctor --all --check etcd-outdated").Stdout) }, want)
}

// A backup by the postroadctl of the other release has the API keys. Only the previous member of etcd brings a revoked one back.
func backupAndRestore(t *testing.T, p pair) {
	name := p.name("saved")
	key := p.change(p.here, "api-keys shop --add %s", name)
	kept := p.change(p.here, "api-keys shop --add %s-kept", name)
	defer p.change(p.here, "api-keys shop --withdraw %s-kept", name)
	file := "/home/ada/" + name + ".yaml"
	p.ctl(p.there.release, p.here, "", "directory backup "+file).OK(t)
	p.change(p.here, "api-keys shop --withdraw %s", name)
	p.ctl(p.there.release, p.there, "", "directory restore --yes "+file).OK(t)
	p.settle()
	p.checkKey(p.here, kept, http.StatusNotFound)
	if p.hosts[0].release == previous {
		p.checkKey(p.here, key, http.StatusNotFound)
	} else {
		p.checkKey(p.here, key, http.StatusUnauthorized)
	}
}

// No program drops a field of a later release unnoticed.
func newerSetting(t *testing.T, p pair) {
	name := p.name("newer")
	conn := p.dial(p.here, "api")
	spec := &directoryv1.Schedule{Open: []string{"Mon 08:00-17:00"}}
	spec.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9999, protowire.VarintType), 1))
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Schedule{Schedule: spec}}
	applied, err := client.Apply(t.Context(), within, conn, &directoryv1.ApplyRequest{Objects: []*directoryv1.Object{o}, Edited: true})
	harness.Must(t, err)
	defer p.change(p.here, "delete Schedule %s", name)
	harness.Must(t, harness.Matches(strings.Join(applied.GetWarnings(), "\n"), `does not work on these nodes.*`+p.there.Name))

	refusal := []string{"Schedule/" + name + " has the field number 9999", "is too old", "upgrade"}
	refuses := func(r harness.Result) {
		t.Helper()
		if r.Err() == nil {
			t.Errorf("the command has succeeded:\n%s%s", r.Stdout, r.Stderr)
		}
		harness.Has(t, r.Stderr, refusal...)
	}
	zones := []string{"Europe/Paris", "Europe/Oslo"}
	for i, r := range releases {
		refuses(p.ctl(r, p.here, "", "directory backup /home/ada/"+name+".yaml"))
		refuses(p.ctl(r, p.here, p.ctl(r, p.here, "", "get Schedule "+name+" -o yaml").OK(t).Stdout, "apply -f -"))
		p.ctl(r, p.here, "", fmt.Sprintf("patch Schedule %s timeZone=%s", name, zones[i])).OK(t)
	}
	got, err := client.Get(t.Context(), within, conn, &directoryv1.GetRequest{Kind: "Schedule", Name: name})
	harness.Must(t, err)
	if now := got.GetObjects()[0].GetSchedule(); now.GetTimeZone() != zones[1] || len(now.ProtoReflect().GetUnknown()) == 0 {
		t.Errorf("the schedule is now %v", now)
	}
}

// dial opens the admin API of a host as the administrator, whose certificate it exports to a new folder.
func (p pair) dial(at *host, folder string) *grpc.ClientConn {
	p.t.Helper()
	folder = "/home/ada/" + p.name(folder)
	p.hosts[0].Run(p.t, "", "postroadctl context export "+folder).OK(p.t)
	in := func(file string) string { return p.hosts[0].Path(folder + "/" + file) }
	id, err := trust.Load(trust.Files{CA: in("ca.crt"), Cert: in("user.crt"), Key: in("user.key")})
	harness.Must(p.t, err)
	conn, err := grpc.NewClient("passthrough:///"+at.Addr.String()+":6910", append(client.Signing(id, ""),
		grpc.WithTransportCredentials(credentials.NewTLS(id.ClientTLS(at.Name))),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return p.desk.Dial(ctx, "tcp", address) }))...)
	harness.Must(p.t, err)
	p.t.Cleanup(func() { conn.Close() })
	return conn
}
