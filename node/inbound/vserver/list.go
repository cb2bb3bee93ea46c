package vserver

import (
	"errors"
	"slices"
)

// This file has the machinery of the ordered lists that decide each SMTP command. The lists themselves are in order.go.
// rules holds the settings of a virtual server, and a denial is a refusal.

// These names of settings are needed in several places.
const (
	settingRelay             = "relay"
	settingRefusedRecipients = "recipientFilter.refused"
	settingOldDevices        = "oldDevices"
	// settingPrecheck stands for the reasons for a bounce that are known in advance: restrictions, quotas, sizes and
	// routes.
	settingPrecheck = "precheck"
)

// entry is one step in the decision on a command, and usually applies one setting. T is arrival before the greeting,
// and *session afterwards.
type entry[T any] struct {
	// setting is the setting's name as users write it. A refusal may carry a more exact one, such as "checks[2]".
	setting string
	// isSet is false if the rules do not use the setting, so that the entry can be skipped. The entry must then pass
	// even if it is called.
	isSet bool
	// decide returns nil to pass the command on to the next entry, or the refusal. An entry that
	// lacks an answer of DNS or of the directory refuses temporarily.
	decide func(T, *rules) error
}

// list has the entries of one command, in the order in which they decide.
type list[T any] []entry[T]

// decide runs the entries until one refuses, and returns that refusal with the name of its setting. It returns nil if
// all pass.
func (l list[T]) decide(client T, r *rules) error {
	for i := range l {
		if err := l[i].decide(client, r); err != nil {
			return bySetting(l[i].setting, err)
		}
	}
	return nil
}

// withoutUnset returns a copy without the entries whose settings are not set, so that these cost nothing.
func (l list[T]) withoutUnset() list[T] {
	return slices.DeleteFunc(slices.Clone(l), func(e entry[T]) bool { return !e.isSet })
}

// bySetting writes the name of a setting into a denial that names none yet, and returns err. A failed directory lookup
// gets no name, because it is not the fault of the setting that needed the lookup.
func bySetting(setting string, err error) error {
	d, ok := errors.AsType[*denial](err)
	if ok && d.setting == "" && d.reason != reasonDirectory {
		d.setting = setting
	}
	return err
}

// order has the list of each step of the dialogue. data decides on the DATA command, and content decides just before
// the content is read.
type order struct {
	connect                   list[arrival]
	mail, rcpt, data, content list[*session]
}

// newOrder returns the lists with all entries, also those whose settings are not set.
func newOrder(r *rules) order {
	return order{connect: connectOrder(r), mail: mailOrder(r), rcpt: rcptOrder(r), data: dataOrder(r), content: contentOrder(r)}
}

// withoutUnset returns the lists without the entries whose settings are not set.
func (o order) withoutUnset() order {
	return order{
		connect: o.connect.withoutUnset(),
		mail:    o.mail.withoutUnset(),
		rcpt:    o.rcpt.withoutUnset(),
		data:    o.data.withoutUnset(),
		content: o.content.withoutUnset(),
	}
}

// order returns the lists for the open transaction. r has the present rules. If they have changed since MAIL, the full
// lists are returned, because the transaction must finish the checks, mail rules and block lists that it has begun,
// even if they are no longer set.
func (s *session) order(r *rules) *order {
	if s.openedWith != r {
		return &r.fullOrder
	}
	return &r.order
}
