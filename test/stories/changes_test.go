package stories

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const drainField = ", drain: hard"

// edit reads the settings that a story may also change later.
func (w *world) edit(c *command) bool {
	switch {
	case c.has("connector"):
		next := connector{c.word(), c.rest()}
		if i := w.indexOf(next.name); i >= 0 {
			w.connectors[i] = next
		} else {
			w.connectors = append(w.connectors, next)
		}
	case c.has("delete connector"):
		*w.connectorOf(c) = connector{}
	case c.has("drain the office"):
		w.officeDrain = drainField
	case c.has("undrain the office"):
		w.officeDrain = ""
	case c.has("drain"):
		w.connectorOf(c).fields += drainField
	case c.has("undrain"):
		drained := w.connectorOf(c)
		drained.fields = strings.ReplaceAll(drained.fields, drainField, "")
	case c.has("rule"):
		name := c.word()
		w.rules[name] = c.rest()
	case c.has("delete rule"):
		name := c.word()
		c.require(w.rules[name] != "")
		delete(w.rules, name)
	case c.has("virtual-server"):
		w.virtualServer = c.rest()
	case c.has("relay.only"):
		w.relayOnly = c.has("on")
		c.require(w.relayOnly || c.has("off"))
	default:
		return false
	}
	if c.has("&") {
		c.require(w.edit(c))
	}
	return true
}

func (w *world) indexOf(name string) int {
	return slices.IndexFunc(w.connectors, func(c connector) bool { return c.name == name })
}

func (w *world) connectorOf(c *command) *connector {
	i := w.indexOf(c.word())
	c.require(i >= 0)
	return &w.connectors[i]
}

// store treats objects as etcd does: each keeps its GUID, no GUID is used again, and a change gets a new revision.
func (w *world) store(objects []*directoryv1.Object) {
	var stored []*directoryv1.Object
	w.revision++
	for _, o := range objects {
		old := find(w.stored, o)
		if old == nil {
			w.created++
			var guid directory.GUID
			binary.BigEndian.PutUint64(guid[8:], w.created)
			o.Metadata.Guid = guid.String()
		} else {
			o.Metadata = proto.CloneOf(old.Metadata)
		}
		if !proto.Equal(o, old) {
			o.Metadata.Revision = w.revision
		}
		stored = append(stored, proto.CloneOf(o))
	}
	w.stored = stored
}

func find(objects []*directoryv1.Object, like *directoryv1.Object) *directoryv1.Object {
	for _, o := range objects {
		if directory.KeyOf(o) == directory.KeyOf(like) {
			return o
		}
	}
	return nil
}

// publish gives all running nodes the present settings.
func (w *world) publish() {
	before := w.stored
	w.published++
	w.objects()
	if w.reviews {
		w.review(changesBetween(before, w.stored))
	}
	for _, r := range w.running() {
		r.directory <- w.objects()
	}
}

func changesBetween(before, after []*directoryv1.Object) (changes []directory.Change) {
	for _, o := range after {
		if old := find(before, o); old == nil {
			changes = append(changes, directory.Change{Action: directoryv1.Action_ACTION_CREATED, After: o})
		} else if !proto.Equal(old, o) {
			changes = append(changes, directory.Change{Action: directoryv1.Action_ACTION_CHANGED, Before: old, After: o})
		}
	}
	for _, old := range before {
		if find(after, old) == nil {
			changes = append(changes, directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: old})
		}
	}
	return changes
}

const reviewSays = "review: "

// review asks the first node about changes that are not made yet, and notes its warnings about queued mail.
func (w *world) review(changes []directory.Change) {
	answer, err := client.Review(w.t.Context(), time.Minute, w.adminConnection(), review.Request{Changes: changes, Origin: review.Edited}.Message())
	must(w.t, err)
	for _, text := range answer.GetWarnings() {
		if strings.Contains(text, "bug in Postroad") {
			w.t.Error(text)
		}
		if strings.Contains(text, "queued m") {
			w.journal.add(event{kind: state, text: reviewSays + text})
		}
	}
}
