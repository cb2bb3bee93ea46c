package setup

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
)

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	noError(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
}

// newContainer returns a host with one volume, which follows a file.
func newContainer(t *testing.T) *Host {
	h := &Host{root: t.TempDir(), inImage: true, layout: container.OneVolume(), Out: io.Discard, Log: io.Discard, gid: os.Getegid()}
	h.File = h.given(organizationFile)
	noError(t, os.MkdirAll(h.etc(), 0o755), os.MkdirAll(h.given(""), 0o755))
	return h
}

func relayAnswers() Answers {
	return Answers{Domain: "example.com", Hostname: "relay.example.com", Type: TypeRelay, RelayNetworks: "10.1.0.0/16", Admin: "ada",
		Organization: "example", Server: "relay", Group: "office"}
}

// reports checks what doctor would be told. An empty text stands for nothing.
func reports(t *testing.T, h *Host, want string) {
	t.Helper()
	all, err := container.ReadUnapplied(h.etc())
	noError(t, err)
	if want == "" && len(all) > 0 || want != "" && (len(all) != 1 || !strings.Contains(all[0].Source+": "+all[0].Reason, want)) {
		t.Fatalf("the reports are %q, want %q", all, want)
	}
}

func TestLayout(t *testing.T) {
	one, packaged := container.OneVolume(), container.Packaged()
	for name, c := range map[string]struct {
		mounted, files []string
		want           container.Layout
	}{
		"data volume alone":       {want: one},
		"three new volumes":       {mounted: []string{packaged.Etc, packaged.Etcd}, want: packaged},
		"three used volumes":      {mounted: []string{packaged.Etc, packaged.Etcd}, files: []string{packaged.Etc + "/setup.json"}, want: packaged},
		"folder with the file":    {mounted: []string{packaged.Etc}, files: []string{packaged.Etc + "/organization.yaml"}, want: one},
		"cut at the first write":  {mounted: []string{packaged.Etc, packaged.Etcd}, files: []string{packaged.Etc + "/setup.json.new"}, want: packaged},
		"folder emptied later":    {mounted: []string{packaged.Etc}, files: []string{one.Etc + "/setup.json"}, want: one},
		"etcd has a volume":       {mounted: []string{packaged.Etcd}, want: container.Layout{Etc: one.Etc, Etcd: packaged.Etcd, Socket: one.Socket}},
		"etcd gets a volume late": {mounted: []string{packaged.Etcd}, files: []string{one.Etcd + "/member/db"}, want: one},
	} {
		h := newContainer(t)
		mounts := ""
		for _, point := range c.mounted {
			mounts += "2 1 8:1 / " + point + " rw - ext4 /dev/sda1 rw\n"
		}
		for _, file := range c.files {
			putFile(t, h.root+file, "")
		}
		if got := h.chooseLayout(container.ParseMounts(mounts)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestLayoutOutlivesACutAfterTheChannel(t *testing.T) {
	h := newContainer(t)
	h.layout = container.Packaged()
	noError(t, newFounder(h).writeChannel(Answers{channelURL: "https://chat.example.com/hook"}, progress{}))
	if got := h.chooseLayout(container.ParseMounts("2 1 8:1 / /etc/postroad rw - ext4 /dev/sda1 rw\n")); got != h.layout {
		t.Errorf("the next start uses %v", got)
	}
}

func TestInitWarnsOfTheGateway(t *testing.T) {
	gateways := []netip.Addr{netip.MustParseAddr("172.17.0.1"), netip.MustParseAddr("fd00:1::1")}
	for networks, want := range map[string]int{"": 0, "10.1.0.0/16": 0, "10.1.0.0/16, 172.16.0.0/12": 1, "172.17.0.1/32, fd00::/8": 2} {
		var log strings.Builder
		newFounder(&Host{Log: &log}).warnOfGateways(Answers{RelayNetworks: networks}, gateways)
		if got := strings.Count(log.String(), "may relay"); got != want {
			t.Errorf("%q: got %d warnings, want %d:\n%s", networks, got, want, &log)
		}
	}
}

func TestFirstFile(t *testing.T) {
	h := newContainer(t)
	for text, want := range map[string]string{
		"":        "holds no object",
		"kind: [": "is not YAML",
		"{kind: VirtualServer, name: mx, spec: {server: mail}}": "the server relay in the routing group office",
	} {
		putFile(t, h.File, text)
		if _, err := newFounder(h).firstObjects(relayAnswers()); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), h.File) {
			t.Errorf("%q: got %v, want the file's name and %q", text, err, want)
		}
	}
	putFile(t, h.File, "\ufeffkind: Organization\r\nname: example\r\nspec: {maxMessageSize: 9MiB, postmaster: ada@example.com}")
	objs, err := newFounder(h).firstObjects(relayAnswers())
	noError(t, err)
	if o := objs[len(objs)-1].GetOrganization(); o.GetSecurity() != directoryv1.Security_SECURITY_STRICT || o.GetMaxMessageSize() != 9<<20 {
		t.Errorf("the organisation is %v, want a strict one with the file's limit", o)
	}
}

// recorder is an etcd that notes the names of the objects of each apply.
type recorder struct {
	store
	mu      sync.Mutex
	away    bool
	applied []string
}

func (*recorder) Close() error { return nil }

func (*recorder) Get(context.Context, string, string) (*directoryv1.Object, error) {
	return nil, directory.ErrNotFound
}

func (*recorder) Read(context.Context, string, int64, func([]*directoryv1.Object, int64) error) (int64, error) {
	return 0, nil
}

func (r *recorder) ApplyLabelled(_ context.Context, objs []*directoryv1.Object, _ string, _, dryRun bool) ([]directory.Change, int64, []directory.Problem, error) {
	if dryRun {
		return nil, 0, nil, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away {
		return nil, 0, nil, errors.New("etcd is away")
	}
	names := ""
	for _, o := range objs {
		names += o.GetMetadata().GetName()
	}
	r.applied = append(r.applied, names)
	return nil, 0, nil, nil
}

func TestFileIsWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newContainer(t)
		r := new(recorder)
		groups := func(names ...string) (text string) {
			for _, name := range names {
				text += "---\n{kind: RoutingGroup, name: " + name + "}\n"
			}
			return text
		}
		pause := func(d time.Duration) { time.Sleep(d); synctest.Wait() }
		after := func(report string, want ...string) {
			t.Helper()
			pause(2 * retryEvery)
			r.mu.Lock()
			defer r.mu.Unlock()
			if !slices.Equal(r.applied, want) {
				t.Fatalf("applied %q, want %q", r.applied, want)
			}
			r.applied, r.away = nil, false
			reports(t, h, report)
		}
		putFile(t, h.File, groups("a"))
		f := &follower{host: h, progress: progress{Init: new(relayAnswers())}, open: func(context.Context) (store, error) { return r, nil }}
		go f.watch(t.Context())
		after("", "a")
		after("")

		for _, part := range []string{"", groups("a"), groups("a", "b"), groups("a", "b", "c")} { // a slow writer
			putFile(t, h.File, part)
			pause(2 * lookEvery)
			reports(t, h, "")
		}
		after("", "abc")

		putFile(t, h.File, "")
		after("holds no object")
		noError(t, os.Remove(h.File))
		after("no such file")
		noError(t, os.Mkdir(h.File, 0o755))
		after("is a folder without a file")

		noError(t, os.Remove(h.File), os.Symlink("..data/"+organizationFile, h.File))
		for _, name := range []string{"d", "e"} { // Kubernetes swaps the link to a folder
			putFile(t, h.given(name+"/"+organizationFile), groups(name))
			noError(t, os.Symlink(name, h.given("..next")), os.Rename(h.given("..next"), h.given("..data")))
			after("", name)
		}

		r.mu.Lock()
		r.away = true
		r.mu.Unlock()
		putFile(t, h.File, groups("f"))
		after("etcd is away")
		after("", "f")
	})
}

// unclosed lends one connection to all the work of a follower.
type unclosed struct{ *etcd.Directory }

func (unclosed) Close() error { return nil }

// newFollower returns a follower whose etcd has the objects of relayAnswers.
func newFollower(t *testing.T) (*follower, unclosed) {
	m, err := member.Start(t.Context(), member.Config{Dir: t.TempDir()})
	noError(t, err)
	t.Cleanup(m.Stop)
	d, err := etcd.Open(t.Context(), etcd.Config{Endpoints: m.Endpoints(), RequestTimeout: time.Minute})
	noError(t, err)
	t.Cleanup(func() { _ = d.Close() })
	a := relayAnswers()
	objs, err := a.objects(organizationFile)
	noError(t, err)
	_, _, _, err = d.Apply(t.Context(), objs, false)
	noError(t, err)
	open := func(context.Context) (store, error) { return unclosed{d}, nil }
	return &follower{host: newContainer(t), progress: progress{Init: &a}, open: open}, unclosed{d}
}

func (d unclosed) relaysFor(t *testing.T, want string) {
	t.Helper()
	o, err := d.Get(t.Context(), directory.KindVirtualServer, "mx")
	noError(t, err)
	if got := strings.Join(o.GetVirtualServer().GetRelay().GetNetworks(), ", "); got != want {
		t.Fatalf("the relay networks are %q, want %q", got, want)
	}
}

const ownMX = "{kind: VirtualServer, name: mx, spec: {server: relay, relay: {networks: [10.9.0.0/16]}}}\n"

func (d unclosed) edit(t *testing.T, text string) error {
	objs, err := document.DecodeYAML(strings.NewReader(text), "edit")
	noError(t, err)
	console := directory.Author{Who: "ada", Apply: &directoryv1.ApplyRequest{Edited: true}}
	_, _, _, err = d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, console), objs, false)
	return err
}

func TestObjectsLeaveTheFile(t *testing.T) {
	f, d := newFollower(t)
	const rule = "{kind: Schedule, name: night, spec: {open: [Mon-Fri 20:00-23:00]}}\n"
	noError(t, f.applyFile(t.Context(), d, snapshotOf(t, ownMX+"---\n"+rule+"---\n{kind: RoutingGroup, name: annex}")))
	d.relaysFor(t, "10.9.0.0/16")
	if err := d.edit(t, "{kind: RoutingGroup, name: annex, spec: {description: by hand}}"); !errors.Is(err, directory.ErrMounted) {
		t.Errorf("an edit of the file's object: got %v, want a refusal", err)
	}
	noError(t, d.edit(t, "{kind: RoutingGroup, name: byhand}"), f.applyFile(t.Context(), d, snapshotOf(t, rule)))
	d.relaysFor(t, "10.1.0.0/16")
	for name, want := range map[string]error{"annex": directory.ErrNotFound, "byhand": nil, "office": nil} {
		if _, err := d.Get(t.Context(), directory.KindRoutingGroup, name); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
	f.progress.File, f.host.File = f.host.File, NoFile
	f.adoptFile(t.Context())
	reports(t, f.host, "")
	noError(t, d.edit(t, ownMX))

	saved, err := f.host.readProgress()
	noError(t, err)
	next := newContainer(t)
	putFile(t, next.File, rule)
	next.File = ""
	next.Foreground = true
	noError(t, newFounder(next).chooseFile(saved))
	if next.follows() {
		t.Errorf("a container without the flag follows %s again", next.File)
	}

	f.host.File = "/new.yaml"
	noError(t, f.applyFile(t.Context(), d, snapshotOf(t, "{kind: RoutingGroup, name: new}")))
	d.relaysFor(t, "10.9.0.0/16")
	_, err = d.Get(t.Context(), directory.KindSchedule, "night")
	noError(t, err)
}

func TestObjectsThatOutliveTheFile(t *testing.T) {
	f, d := newFollower(t)
	out := new(strings.Builder)
	f.host.Out = out
	noError(t, f.applyFile(t.Context(), d, snapshotOf(t, "[{kind: RoutingGroup, name: annex}, {kind: SRS, name: srs, spec: {domain: example.com}}]")))
	annex, err := d.Get(t.Context(), directory.KindRoutingGroup, "annex")
	noError(t, err)
	detach := directory.Author{Who: "ada", Apply: &directoryv1.ApplyRequest{Edited: true, Detach: true}}
	_, _, _, err = d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, detach), []*directoryv1.Object{annex}, false)
	noError(t, err, f.applyFile(t.Context(), d, snapshotOf(t, ownMX)))
	_, err = d.Get(t.Context(), directory.KindRoutingGroup, "annex")
	noError(t, err)
	if !strings.Contains(out.String(), "SRS/srs is not in the file, but stays") {
		t.Errorf("the log does not name the SRS object:\n%s", out)
	}
}

func TestFlagThatTheFileOverrides(t *testing.T) {
	f, d := newFollower(t)
	putFile(t, f.host.File, ownMX)
	noError(t, f.applyFile(t.Context(), d, snapshotOf(t, ownMX)))
	f.restart(t, Answers{RelayNetworks: "10.1.1.0/24"})
	reports(t, f.host, "VirtualServer/mx comes from "+f.host.File)
}

func TestNodeConfigFallsBack(t *testing.T) {
	h := newContainer(t)
	a := relayAnswers()
	noError(t, h.writeProgress(progress{Organization: a.Organization, Server: a.Server, Init: &a}))
	good := string(h.nodeConfig(a.Organization, a.Server, []string{"https://relay.example.com:2379"}))
	for _, step := range []struct{ path, text, metrics, report string }{
		{h.given("node.yaml"), "metrics: 0.0.0.0:1", "127.0.0.1:9691", "no such file"},
		{h.etc("node.yaml"), good, "0.0.0.0:1", ""},
		{h.given("node.yaml"), "metrix: 0.0.0.0:2", "0.0.0.0:1", `unknown field "metrix"`},
		{h.given("node.yaml"), "\ufeffmetrics: off\r\n", "off", ""},
		{h.etc("node.yaml"), "name: [", "off", "node.yaml"},
	} {
		putFile(t, step.path, step.text)
		c, err := node.LoadConfig(h.prepareNodeConfig())
		noError(t, err)
		if c.Metrics != step.metrics || c.TLS.CA != h.etc("ca.crt") {
			t.Errorf("after %q: metrics are at %s and the CA at %s, want %s", step.text, c.Metrics, c.TLS.CA, step.metrics)
		}
		reports(t, h, step.report)
	}
}

func TestContextOutlivesItsCertificate(t *testing.T) {
	h := newContainer(t)
	a := relayAnswers()
	now := time.Now()
	t.Setenv(contexts.PathVariable, h.etc("contexts.yaml"))
	ca, err := trust.OpenAuthority(h.etc("ca"), a.Organization, now)
	noError(t, err)
	_, _, err = contextSaver{host: h}.save(ca, a)
	noError(t, err)
	const day = 24 * time.Hour
	for _, days := range []time.Duration{0, 200, 300, 500, 1000} { // the container is off for the last 500
		c, err := renewContext(a, now.Add(days*day))
		noError(t, err)
		if _, cert, _ := c.Holder(); cert.NotAfter.Before(now.Add(days*day+renewBefore)) || cert.CheckSignatureFrom(ca.Certificate()) != nil {
			t.Errorf("on day %d the certificate ends on %v", days, cert.NotAfter)
		}
	}
	noError(t, os.RemoveAll(h.etc("ca")))
	_, early := renewContext(a, now.Add(1300*day))
	if c, late := renewContext(a, now.Add(1380*day)); early != nil || late == nil || c == nil || exists(h.etc("ca")) {
		t.Errorf("without the CA's key: got %v, then %v; want an error only in the last month, and no new CA", early, late)
	}
}

func TestLeavingTheFileAsksForAMovedContext(t *testing.T) {
	h := newContainer(t)
	a := relayAnswers()
	t.Setenv(contexts.PathVariable, h.etc("contexts.yaml"))
	f := &follower{host: h, progress: progress{Init: &a, File: h.File},
		open: func(ctx context.Context) (store, error) { return newFounder(h).openAsAdministrator(ctx, a) }}
	h.File = NoFile
	f.adoptFile(t.Context())
	reports(t, h, "has no administrator's context")
	if cure := h.unapplied[0].Cure; !strings.Contains(cure, "Put the context back") {
		t.Errorf("the cure is %q, and does not ask for the context", cure)
	}
}
