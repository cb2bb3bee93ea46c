package vserver

import (
	"errors"
	"slices"
)

// These names of settings are needed in several places.
const (
	settingRelay             = "relay"
	settingRefusedRecipients = "recipientFilter.refused"
	settingOldDevices        = "oldDevices"
	// settingPrecheck stands for all that the pipeline knows in advance: restrictions, quotas, sizes and routes.
	settingPrecheck = "precheck"
)

// entry is the part that one setting has in the answer to a command. T is the client as the command knows it.
type entry[T any] struct {
	// setting is the name as users write it. A refusal may carry a more exact one, such as "checks[2]".
	setting string
	// isSet says whether the rules need the entry. An entry must pass if its setting is not set.
	isSet bool
	// decide returns nil to pass the command on to the next entry, or the refusal. An entry that
	// lacks an answer of DNS or of the directory refuses temporarily.
	decide func(T, *rules) error
}

// list has the entries of one command, in the order in which they decide.
type list[T any] []entry[T]

// decide returns the first refusal, which then names its setting.
func (l list[T]) decide(client T, r *rules) error {
	for i := range l {
		if err := l[i].decide(client, r); err != nil {
			return bySetting(l[i].setting, err)
		}
	}
	return nil
}

func (l list[T]) withoutUnset() list[T] {
	return slices.DeleteFunc(slices.Clone(l), func(e entry[T]) bool { return !e.isSet })
}

// bySetting names the setting of a refusal that names none yet. A directory that does not answer is
// not the fault of the setting that has asked it.
func bySetting(setting string, err error) error {
	d, ok := errors.AsType[*denial](err)
	if ok && d.setting == "" && d.reason != reasonDirectory {
		d.setting = setting
	}
	return err
}

// order has the list of each command.
type order struct {
	connect                   list[arrival]
	mail, rcpt, data, content list[*session]
}

// newOrder has all entries, also those whose settings are not set.
func newOrder(r *rules) order {
	return order{connect: connectOrder(r), mail: mailOrder(r), rcpt: rcptOrder(r), data: dataOrder(r), content: contentOrder(r)}
}

func (o order) withoutUnset() order {
	return order{
		connect: o.connect.withoutUnset(),
		mail:    o.mail.withoutUnset(),
		rcpt:    o.rcpt.withoutUnset(),
		data:    o.data.withoutUnset(),
		content: o.content.withoutUnset(),
	}
}

// order returns the lists for the open transaction. If the rules have changed since MAIL, it meets
// all entries, because it finishes the checks, mail rules and block lists that it has begun.
func (s *session) order(r *rules) *order {
	if s.openedWith != r {
		return &r.fullOrder
	}
	return &r.order
}
