package operator

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// reservedSenders stand for the senders for which connectors are reserved, in the present
// configuration or in a supposed one.
type reservedSenders struct {
	sets  []routing.SenderSet // in the order of their names
	names map[routing.SenderSet]string
}

func reservedIn(confs ...*directory.Configuration) reservedSenders {
	entries := map[string]directory.Sender{}
	for _, conf := range confs {
		for _, c := range conf.SMTPConnectors() {
			for _, e := range directory.Reservations(c.Spec) {
				entries[e.String()] = e
			}
		}
	}
	r := reservedSenders{names: map[routing.SenderSet]string{}}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		set := route.Plain(mail.Class{Sender: covered("", entries[name], confs...)}).Sender
		r.sets = append(r.sets, set)
		r.names[set] = name
	}
	return r
}

// covered adds to a sender the entries of these configurations that name all whom e names.
func covered(s mail.Sender, e directory.Sender, confs ...*directory.Configuration) mail.Sender {
	ids := s.IDs()
	for _, conf := range confs {
		ids = append(ids, conf.SenderLists().Covering(e)...)
	}
	return mail.NewSender(ids)
}
