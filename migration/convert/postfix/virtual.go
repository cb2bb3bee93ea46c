package postfix

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/outbound/hostusers"
)

// virtualAddress converts the mailboxes that a service fills with virtual(8). It is empty if there are none.
func (v view) virtualAddress() string {
	if address, done := v.virtuals[v.service]; done {
		return address
	}
	v.virtuals[v.service] = ""
	base := v.get("virtual_mailbox_base")
	if !path.IsAbs(base) {
		return ""
	}
	t := hostusers.Transport{Mailboxes: map[string]string{}, Owners: map[string]string{}}
	boxes := v.lookupTables("virtual_mailbox_maps")
	uids := v.lookupTables("virtual_uid_maps")
	gids := v.lookupTables("virtual_gid_maps")
	for _, key := range v.mailboxKeys(boxes) {
		keys := []string{example(key), "@" + domainOf(key)}
		e, box := boxes.find(keys...)
		_, uid := uids.find(keys...)
		_, gid := gids.find(keys...)
		owner := uid + ":" + gid
		switch {
		case e == nil:
		case strings.Contains(box, anybody):
			v.skip(e, "A pattern builds the path of the mailbox from the address, so the mail waits.", "List the mailboxes in a hash table in your copy.")
		case uid == "" || gid == "":
			v.skip(e, "The mailbox has no owner in virtual_uid_maps or virtual_gid_maps, so its mail waits.", "Add the owner in your copy, and convert again.")
		default:
			t.Mailboxes[key] = strings.TrimSuffix(base, "/") + "/" + strings.TrimPrefix(box, "/")
			if t.User = cmp.Or(t.User, owner); owner != t.User {
				t.Owners[key] = owner
			}
		}
	}
	if len(t.Mailboxes) > 0 {
		v.convertedIfSet("a transport in "+hostusers.ConfigFile+", which fills the same mailboxes; add each later mailbox there too",
			"virtual_mailbox_base", "virtual_uid_maps", "virtual_gid_maps")
		v.virtuals[v.service] = v.addTransport(v.service, t)
	}
	return v.virtuals[v.service]
}

// mailboxKeys lists the addresses that tables spell out, and "@DOMAIN" for each virtual domain.
func (c *converter) mailboxKeys(ts tables) []string {
	keys := map[string]bool{}
	for domain, of := range c.classes.class {
		if of == virtualMailbox {
			keys["@"+domain] = true
		}
	}
	for _, t := range ts {
		for _, e := range t.entries {
			key, literal := e.pattern.key()
			if t.form == indexed {
				key = e.key
				literal = true
			}
			if literal && strings.Contains(key, "@") {
				keys[strings.ToLower(key)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
