// Package setuptest has the cases in which a container and the pods of the Helm chart must behave alike.
package setuptest

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/member"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
)

// Start starts a relay for example.com with the administrator ada, and returns its log. The first call installs the relay.
// networks is the variable or value for the relay networks, and objects is the mounted file or the value objects.
type Start func(networks, objects string) (log string)

// Run runs each case on an empty etcd.
func Run(t *testing.T, prepare func(*testing.T, *etcd.Directory) Start) {
	for name, steps := range cases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := NewEtcd(t)
			start := prepare(t, d)
			for _, s := range steps {
				s.run(t, d, start)
			}
		})
	}
}

// NewEtcd returns an empty etcd that stops with the test.
func NewEtcd(t *testing.T) *etcd.Directory {
	m, err := member.Start(t.Context(), member.Config{Dir: t.TempDir()})
	must(t, err)
	t.Cleanup(m.Stop)
	d, err := etcd.Open(t.Context(), etcd.Config{Endpoints: m.Endpoints(), RequestTimeout: time.Minute})
	must(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func (s step) run(t *testing.T, d *etcd.Directory, start Start) {
	if s.patch != "" {
		Detach(t, d, s.patch)
	}
	if s.stored != "" {
		edit(t, d, s.stored, &directoryv1.ApplyRequest{Files: []*directoryv1.File{{Name: "earlier", Objects: 1, Mounted: true}}})
	}
	objects := "{kind: Schedule, name: night, spec: {open: [Mon-Fri 20:00-23:00]}}\n---\n" + s.objects // An empty file is an error.
	if log := start(s.networks, objects); !strings.Contains(log, s.warns) || s.quiet && strings.Contains(log, "Warning") {
		t.Errorf("%+v: the log is\n%s", s, log)
	}
	if s.want != "" {
		if got, want := patched(t, d, s.want); !proto.Equal(got, want) {
			t.Errorf("%+v: got %v", s, got)
		}
	}
	if log := start(s.networks, objects); strings.Contains(log, " changed\n") {
		t.Errorf("%+v: a restart changes the configuration:\n%s", s, log)
	}
}

// Detach does what `postroadctl patch --detach` does for the administrator grace.
func Detach(t *testing.T, d *etcd.Directory, arguments string) {
	edit(t, d, arguments, &directoryv1.ApplyRequest{Edited: true, Detach: true})
}

func edit(t *testing.T, d *etcd.Directory, patch string, how *directoryv1.ApplyRequest) {
	_, o := patched(t, d, patch)
	_, _, _, err := d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, directory.Author{Who: "grace", Apply: how}), []*directoryv1.Object{o}, false)
	must(t, err)
}

// patched returns a stored object without and with the arguments of `postroadctl patch`.
func patched(t *testing.T, d *etcd.Directory, arguments string) (before, after *directoryv1.Object) {
	words := strings.Fields(arguments)
	before, err := d.Get(t.Context(), words[0], words[1])
	must(t, err)
	var patches []document.Patch
	for _, text := range words[2:] {
		p, err := document.ParsePatch(words[0], text, nil)
		must(t, err)
		patches = append(patches, p)
	}
	after, err = document.Patched(proto.CloneOf(before), patches, nil)
	must(t, err)
	return before, after
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
