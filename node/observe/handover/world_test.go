package handover

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
)

type tester interface {
	Helper()
	Fatalf(string, ...any)
}

// world is an organisation whose history consists of words. Servers whose name begins with "edge" are in the perimeter.
type world struct {
	t        tester
	dir      string
	now      time.Time
	revision int64
	servers  map[string]*directoryv1.Object
	conf     *directory.Configuration
	hosts    map[string]*host // the last one of each name
}

type host struct {
	*Book
	name, dir string
	files     *daily.Folder
	off, full bool
}

func newWorld(t tester, dir string, names ...string) *world {
	w := &world{t: t, dir: dir, now: time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC), servers: map[string]*directoryv1.Object{}, hosts: map[string]*host{}}
	for _, name := range names {
		w.add(name)
	}
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v", err)
	}
}

// add starts a host with a new data folder.
func (w *world) add(name string) *host {
	dir, err := os.MkdirTemp(w.dir, name)
	w.must(errors.Join(err, os.Mkdir(filepath.Join(dir, "words"), 0o700)))
	w.hosts[name] = &host{name: name, dir: dir, files: &daily.Folder{Dir: filepath.Join(dir, "words"), Suffix: ".txt", MaxSize: 1 << 20,
		Check: func(data []byte) error {
			if strings.Contains(string(data), "damaged") {
				return errors.New("the content is damaged")
			}
			return nil
		}}}
	return w.join(name)
}

// join gives the Server a GUID that follows from its name, as the Helm chart does.
func (w *world) join(name string) *host {
	h := w.hosts[name]
	h.off = true
	w.servers[name] = &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindServer, Name: name, Guid: uuid.NewSHA1(uuid.NameSpaceURL, []byte(name)).String()},
		Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{
			RoutingGroup: "site", Fqdn: name + ".example.test", Perimeter: strings.HasPrefix(name, "edge")}},
	}
	w.drain(name, "")
	w.start(h)
	return h
}

func (w *world) start(h *host) {
	w.now = w.now.Add(time.Minute)
	h.off = false
	h.Book = Open(Config{Dir: h.dir, Name: h.name, Stores: map[string]Store{"words": h.files}, LowOnSpace: func() bool { return h.full },
		Now: func() time.Time { return w.now }, Logger: zap.NewNop()})
	h.Observe(w.conf)
}

// drain with no reason ends a drain.
func (w *world) drain(name, reason string) {
	o := proto.CloneOf(w.servers[name])
	o.Metadata.Revision = w.revision + 1
	o.GetServer().Drain, o.GetServer().DrainNote = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED, nil
	if reason != "" {
		o.GetServer().Drain, o.GetServer().DrainNote = directoryv1.DrainMode_DRAIN_MODE_HARD, &directoryv1.DrainNote{Reason: reason}
	}
	w.servers[name] = o
	w.publish()
}

func (w *world) delete(name string) {
	delete(w.servers, name)
	w.publish()
}

func (w *world) publish() {
	w.revision++
	w.now = w.now.Add(time.Minute)
	group := &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: directory.KindRoutingGroup, Name: "site", Guid: uuid.NameSpaceDNS.String()},
		Spec: &directoryv1.Object_RoutingGroup{RoutingGroup: &directoryv1.RoutingGroup{}}}
	var err error
	w.conf, err = directory.NewConfiguration(w.revision, append(slices.Collect(maps.Values(w.servers)), group))
	w.must(err)
	for _, h := range w.running() {
		h.Observe(w.conf)
	}
}

func (w *world) running() (hosts []*host) {
	for _, name := range slices.Sorted(maps.Keys(w.servers)) {
		if !w.hosts[name].off {
			hosts = append(hosts, w.hosts[name])
		}
	}
	return hosts
}

func (w *world) write(h *host, word string) {
	w.now = w.now.Add(time.Minute)
	f, err := os.OpenFile(h.files.Path(w.now), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	w.must(err)
	_, err = f.WriteString(word + "\n")
	w.must(errors.Join(err, f.Close()))
}

func (w *world) sent(from *host) (parts []*handoverv1.FetchResponse) {
	w.must(from.Send(func(p *handoverv1.FetchResponse) error {
		parts = append(parts, proto.CloneOf(p))
		return nil
	}))
	return parts
}

// receive ends the parts with the result of end.
func (w *world) receive(heir *host, from string, parts []*handoverv1.FetchResponse, end func() error) (*handoverv1.HandOverResponse, error) {
	w.now = w.now.Add(time.Minute)
	server, _ := w.conf.Server(from)
	return heir.Receive(context.Background(), server, func() (*handoverv1.FetchResponse, error) {
		if len(parts) == 0 {
			return nil, end()
		}
		part := parts[0]
		parts = parts[1:]
		return part, nil
	})
}

func whole() error { return io.EOF }

// remove is an undisturbed `node remove`.
func (w *world) remove(name, heir string) *handoverv1.HandOverResponse {
	w.t.Helper()
	w.drain(name, directory.ReasonEmptied)
	resp, err := w.receive(w.hosts[heir], name, w.sent(w.hosts[name]), whole)
	w.must(err)
	w.delete(name)
	return resp
}

func (w *world) survey(self string) Survey {
	inventories := map[string]*handoverv1.Inventory{}
	for _, h := range w.running() {
		inventories[h.name] = h.Inventory()
	}
	silent := map[string]string{}
	for name, o := range w.servers {
		if w.hosts[name].off && !directory.NeverJoined(o.GetServer()) {
			silent[name] = "off"
		}
	}
	return NewSurvey(w.conf, self, inventories, silent)
}

// report returns the words that all running nodes count, in order.
func (w *world) report(s Survey) (words []string) {
	for _, h := range w.running() {
		entries, err := h.files.List(slices.Collect(maps.Keys(ShareOf(h.name, s.Inherited())))...)
		w.must(err)
		for _, e := range entries {
			data, err := h.files.Read(e)
			w.must(err)
			words = append(words, strings.Fields(string(data))...)
		}
	}
	slices.Sort(words)
	return words
}
