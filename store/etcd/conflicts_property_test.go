//go:build integration

package etcd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// settings is a small configuration, by "object field". A missing field has no value, and "spam "
// says that the filter exists.
type settings map[string]string

var choices = map[string][]string{
	"relay greeting": {"", "Hello", "Hi"}, "relay relay.networks[192.0.2.7]": {"", "yes"}, "relay relay.networks[192.0.2.8]": {"", "yes"},
	"link cost": {"1", "2", "3"}, "link disabled": {"", "true"}, "spam ": {"", "yes"},
}

// objects returns the three objects, with the networks in any order.
func (s settings) objects(t *testing.T, rt *rapid.T) []*directoryv1.Object {
	networks := []string{office}
	for _, n := range []string{printer, scanner} {
		if s["relay relay.networks["+n+"]"] != "" {
			networks = append(networks, n+rapid.SampledFrom([]string{"", "/32"}).Draw(rt, "mask"))
		}
	}
	relay := relayWith(rapid.Permutation(networks).Draw(rt, "networks")...)
	text := fmt.Sprintf("- %s\n- {kind: RoutingGroupConnector, name: link, spec: {sourceGroup: paris, targetGroup: oslo, cost: %s, disabled: %t}}\n",
		strings.Replace(relay, "server:", fmt.Sprintf("greeting: %q, server:", s["relay greeting"]), 1), s["link cost"], s["link disabled"] != "")
	if s["spam "] != "" {
		text += "- " + spamFilter
	}
	return decodeAll(t, text)
}

func (s settings) alter(rt *rapid.T) {
	field := rapid.SampledFrom(slices.Sorted(maps.Keys(choices))).Draw(rt, "field")
	s[field] = rapid.SampledFrom(choices[field]).Draw(rt, "value")
}

// model keeps for each file the changes that were made since it was applied.
type model struct {
	t       *testing.T
	d       *Directory
	now     settings
	before  settings // the last change
	last    int64    // its revision; 0 if it cannot be undone
	files   map[string]settings
	unseen  map[string]map[string]string // by file and field: who made the change
	commits int64
}

func (m *model) changed(who string, next settings, revision int64) {
	m.last = 0
	for field := range choices {
		if next[field] != m.now[field] {
			m.last = revision
			for _, unseen := range m.unseen {
				unseen[field] = who
			}
		}
	}
	m.before = m.now
	m.now = next
}

func (m *model) applyFile(rt *rapid.T) {
	name := rapid.SampledFrom([]string{"own", "other", "git"}).Draw(rt, "file")
	file := m.files[name]
	ask := named(name)
	m.commits++
	if name == "git" { // a new runner each time
		ask = fromFile(fmt.Sprint(m.commits), &directoryv1.File{Name: name, Commit: fmt.Sprint(m.commits), CommitUnix: m.commits})
	}
	if rapid.Bool().Draw(rt, "adopts") {
		maps.Copy(file, m.now)
	}
	for range rapid.IntRange(0, 2).Draw(rt, "edits") {
		file.alter(rt)
	}
	next := maps.Clone(file)
	want := []string{}
	if next["spam "] == "" { // apply leaves other objects alone
		next["spam "] = m.now["spam "]
	}
	for field, who := range m.unseen[name] {
		if next[field] != m.now[field] {
			want = append(want, field+" "+who)
		}
	}
	ask.Overwrite = rapid.Bool().Draw(rt, "overwrite")
	changes, revision, warnings, err := m.d.Apply(by(name, ask), file.objects(m.t, rt), false)
	if len(want) > 0 && !ask.Overwrite {
		if refusal, _ := errors.AsType[directory.ConflictError](err); len(refusal) != len(want) {
			rt.Fatalf("%v; want a refusal for %q", err, want)
		}
		return
	}
	got := []string{}
	for _, ch := range changes {
		for _, c := range ch.Conflicts {
			got = append(got, ch.Key().Name+" "+c.GetField()+" "+c.GetWho())
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) || strings.Count(fmt.Sprint(warnings), "takes that back") != len(want) {
		rt.Fatalf("conflicts %q, warnings %v, error %v; want %q", got, warnings, err, want)
	}
	m.changed(name, next, revision)
	maps.DeleteFunc(m.unseen[name], func(field, _ string) bool { return field != "spam " || file[field] != "" })
}

// edit sends what `edit` and the console send.
func (m *model) edit(rt *rapid.T) {
	who := rapid.SampledFrom([]string{"edit", "console"}).Draw(rt, "who")
	next := maps.Clone(m.now)
	next.alter(rt)
	var revision int64
	var err error
	if next["spam "] == "" && m.now["spam "] != "" {
		_, revision, err = m.d.Delete(by(who, nil), directory.KindMessageFilter, "spam", 0, false)
	} else {
		objs := next.objects(m.t, rt)
		for _, o := range objs {
			read, _ := m.d.Get(rt.Context(), directory.KindOf(o), o.GetMetadata().GetName())
			o.Metadata.Revision = read.GetMetadata().GetRevision()
		}
		_, revision, _, err = m.d.Apply(by(who, &applyRequest{Edited: true}), objs, false)
	}
	must(rt, err)
	m.changed(who, next, revision)
}

func (m *model) groupCost(rt *rapid.T) {
	var l layout.Layout
	_, err := m.d.Read(rt.Context(), "", 0, func(page []*directoryv1.Object, _ int64) error { l = append(l, page...); return nil })
	must(rt, err)
	next := maps.Clone(m.now)
	cost := rapid.Int32Range(1, 3).Draw(rt, "cost")
	e, err := l.SetCost(layout.Link{From: "paris", To: "oslo", OneWay: true}, cost)
	must(rt, err)
	_, revision, _, err := m.d.Apply(by("group", &applyRequest{Edited: true}), e.Put, false)
	must(rt, err)
	next["link cost"] = fmt.Sprint(cost)
	m.changed("group", next, revision)
}

func (m *model) undo(rt *rapid.T) {
	if m.last == 0 {
		rt.Skip("the last step changed nothing")
	}
	_, revision, err := m.d.Undo(by("undo", nil), m.last, false, false)
	must(rt, err)
	m.changed("undo", m.before, revision)
}

func (m *model) forgetLog(rt *rapid.T) {
	_, err := m.d.client.Delete(rt.Context(), m.d.keys.LogEntries(), clientv3.WithPrefix())
	must(rt, err)
	m.last = 0
}

// check compares etcd with the model.
func (m *model) check(rt *rapid.T) {
	for _, want := range m.now.objects(m.t, rt) {
		has := get(m.t, m.d, directory.KindOf(want), want.GetMetadata().GetName())
		for _, o := range []*directoryv1.Object{want, has} {
			networks := o.GetVirtualServer().GetRelay().GetNetworks()
			for i := range networks {
				networks[i] = strings.TrimSuffix(networks[i], "/32")
			}
			slices.Sort(networks)
			o.Metadata = nil
		}
		if !proto.Equal(want, has) {
			rt.Fatalf("etcd has %v, want %v", has, want)
		}
	}
}

func must(rt *rapid.T, err error) {
	if err != nil {
		rt.Helper()
		rt.Fatal(err)
	}
}

// An apply names exactly the changes that it takes back, and makes none of them unless it is told to.
func TestNoChangeIsLostWithoutAWord(t *testing.T) {
	t.Parallel()
	d := newDirectory(t)
	rapid.Check(t, func(rt *rapid.T) {
		_, err := d.client.Delete(context.Background(), string(d.keys), clientv3.WithPrefix())
		must(rt, err)
		apply(t, d, decodeAll(t, protectedOrganization)...)
		m := &model{t: t, d: d, now: settings{"link cost": "1", "spam ": "yes"}, files: map[string]settings{}, unseen: map[string]map[string]string{}}
		for _, name := range []string{"own", "other", "git"} {
			m.files[name] = maps.Clone(m.now)
			m.unseen[name] = map[string]string{}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"apply": m.applyFile, "apply again": m.applyFile, "edit": m.edit, "group": m.groupCost, "undo": m.undo, "forget": m.forgetLog, "": m.check,
		})
	})
}
