package stories

import (
	"context"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
)

// watch records the changes of a node's link state at once, and those of its alerts within a second.
func (r *relay) watch(ctx context.Context, j *journal) error {
	changed := make(chan struct{}, 1)
	defer r.Links.Subscribe(func() { pace.Wake(changed) })()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var before map[string]condition
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-tick.C:
		}
		time.Sleep(20 * time.Microsecond) // A state that lasts no time would be seen only by chance.
		now := r.conditions()
		for subject, c := range now {
			if before[subject] != c {
				j.add(event{kind: state, text: "* " + subject + " " + c.is})
			}
		}
		for subject, c := range before {
			if _, lasts := now[subject]; !lasts {
				j.add(event{kind: state, text: "* " + subject + " " + c.end})
			}
		}
		before = now
	}
}

// condition has the words for something that is wrong, and for its end.
type condition struct{ is, end string }

func (r *relay) conditions() map[string]condition {
	all := map[string]condition{}
	node := suffixOf(r.Self.Name)
	for _, c := range r.Links.Table().Get(linkstate.GUID(r.Self.GUID)).Connectors {
		if words := linkWords(c); words != "" {
			name, _ := r.Catalog.Config().ConnectorName(mail.GUID(c.Connector))
			all[name+node] = condition{words, "is up"}
		}
	}
	for _, a := range r.Queues.Alarms() {
		c := condition{"holds some mail", "ends"}
		switch {
		case a.FailedOverTo != "":
			c.is = "has failed over to " + a.FailedOverTo
		case a.All:
			c.is = "holds all mail"
		}
		all["alert "+a.Cause+" of "+a.Connector+node] = c
	}
	return all
}

func linkWords(c linkstate.ConnectorState) string {
	switch {
	case c.IsDown():
		return "is down"
	case c.Degraded == linkstate.Sound:
		return ""
	case c.Degraded == linkstate.OnTrial:
		return "is on trial"
	case c.Down:
		return "is degraded and avoided: " + c.Reason
	}
	return "is degraded: " + c.Reason
}

// suffixOf names a node in the transcript, unless it is the first.
func suffixOf(node string) string {
	if node == firstNode {
		return ""
	}
	return " (node " + node + ")"
}

func (j *journal) watchBounces(events []mail.Event) {
	for _, e := range events {
		if e.Kind == mail.EventFail {
			name, _, _ := strings.Cut(strings.TrimPrefix(e.MessageID, "<"), "@")
			j.bounced(e.At, name, e.Status, e.Recipients)
		}
	}
}
