package directory_test

import (
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// relayOffice has one server, the shared domain s.test, and r.test, for which there is a connector.
func relayOffice(t *testing.T) *office {
	o := newOffice(t)
	delete(o.config, directory.Key{directory.KindServer, "two"})
	o.apply(policyText("more", "domains: [{domain: s.test, shared: true}, {domain: r.test}]"),
		"kind: SMTPConnector, name: r, spec: {routingGroup: g, addressSpaces: [r.test], smartHosts: [in.r.test]}")
	return o
}

func TestImportFindsMailboxesElsewhere(t *testing.T) {
	const (
		relay = "gets no mailbox here"
		kim   = "k|uid: kim|mailLocalAddress: kim@x.test"
		mary  = "m|uid: mary|mail: m.jones@x.test"
	)
	for name, c := range map[string]struct{ file, want, note string }{
		"routed to its private address": {ldif(kim + "|mail: kim@home.test|mailRoutingAddress: kim@home.test|mailHost: one.x.test"), "kim kim@ >kim@home.test", "kim@home.test is left out"},
		"routed to itself":              {ldif(kim + "|mailRoutingAddress: kim@x.test"), "kim kim@", ""},
		"routed to its shared address":  {ldif(kim + "|mail: kim@s.test|mailRoutingAddress: kim@s.test"), "kim kim@s.test kim@ >kim@s.test", relay},
		"routed to a user":              {ldif(kim+"|mailRoutingAddress: mary", mary), "kim kim@ >m.jones@; mary m.jones@", ""},
		"routed to a local part":        {ldif(kim+"|mailRoutingAddress: m.jones", mary), "kim kim@ >m.jones@; mary m.jones@", ""},
		"routed to its own login":       {ldif(kim + "|mailRoutingAddress: kim"), "kim kim@", ""},
		"routed to nobody":              {ldif(kim + "|mailRoutingAddress: gone"), "kim kim@", `"gone" is left out`},
		"on another host":               {ldif(kim + "|mailHost: imap.far.test"), "kim kim@ >kim@ via:imap.far.test", relay},
		"a user of another host":        {ldif(kim + "|mailHost: imap.far.test|mailRoutingAddress: k7@imap.far.test"), "kim kim@ >k7@imap.far.test", relay},
		"a user of our host":            {ldif(kim + "|mailHost: ONE.x.test|mailRoutingAddress: k7@one.x.test"), "kim kim@", ""},
		"a stranger on another host":    {ldif("s|mail: s@far.test|mailHost: imap.far.test"), "", "is in no domain of ours"},
		"on localhost":                  {ldif(kim + "|mailHost: localhost"), "kim kim@", ""},
		"on a server of Exchange":       {"Email,Server\nkim@x.test,ex1.corp.test\n", "kim kim@", ""},
		"copy in a shared domain":       {"a@s.test a@s.test, b@out.test, c@out.test", "a a@s.test >a@s.test copy:b@out.test,c@out.test", relay},
		"itself behind a connector":     {"a@r.test a@r.test", "a a@r.test >a@r.test", relay},
		"copy in our own domain":        {"a@x.test a@x.test, b@out.test", "a a@ >b@out.test", ""},
		"copies in our own domain":      {"a@x.test a@x.test, b@out.test, c@out.test", "", "forwards to several"},
	} {
		t.Run(name, func(t *testing.T) {
			o := relayOffice(t)
			req := o.file(c.file)
			req.HomeServers = nil
			o.imports(req, c.want, c.note)
		})
	}
}

func TestImportFollowsAMovingMailbox(t *testing.T) {
	o := relayOffice(t)
	step := func(attributes, want, note string, homes ...*directoryv1.HomeServerRule) {
		t.Helper()
		req := o.file(ldif("k|objectClass: inetOrgPerson|uid: kim|mailLocalAddress: kim@x.test|" + attributes))
		req.Prune, req.HomeServers = false, homes
		o.imports(req, want, note)
	}
	step("mailHost: a.far.test", "kim kim@ >kim@ via:a.far.test", "no mailbox")
	step("mailRoutingAddress: kim@home.test", "kim kim@ >kim@home.test", "")
	step("mailHost: b.far.test", "kim kim@ >kim@ via:b.far.test", "no mailbox")
	step("mailHost: b.far.test", "kim kim@", "", &directoryv1.HomeServerRule{Filter: "server = b.far.test", Server: "one"})
	step("mailHost: b.far.test", "kim kim@", "") // a mailbox that is here stays here
	step("mail: kim@home.test|mailRoutingAddress: kim@home.test", "kim kim@ >kim@home.test", "left out")
}

// importsFile imports a file as the command does.
func (o *office) importsFile(file, want, note string, homes ...*directoryv1.HomeServerRule) {
	o.t.Helper()
	req := o.file(file)
	req.HomeServers = homes
	o.imports(req, want, note)
}

func TestImportIntoASharedDomain(t *testing.T) {
	const relay, relayed = "gets no mailbox here", "kim kim@s.test >kim@s.test"
	for name, c := range map[string]struct{ file, want, note string }{
		"table":                {"Email\nkim@s.test\n", relayed, relay},
		"LDAP entry":           {ldif("k|objectClass: inetOrgPerson|uid: kim|mail: kim@s.test"), relayed, relay},
		"server of Exchange":   {"Email,Server\nkim@s.test,ex1.corp.test\n", relayed, relay},
		"alias in that domain": {ldif("k|proxyAddresses: SMTP:kim@x.test|proxyAddresses: smtp:kim@s.test"), "kim kim@ kim@s.test >kim@s.test", relay},
		"behind a connector":   {"Email\nkim@r.test\n", "kim kim@r.test >kim@r.test", relay},
		"aliases file":         {"kim@s.test: kim@s.test, b@out.test", relayed + " copy:b@out.test", relay},
		"our server is named":  {"Email,Server\nkim@s.test,one\n", "kim kim@s.test", ""},
		"unshared domain":      {"Email\nkim@x.test\n", "kim kim@", ""},
	} {
		t.Run(name, func(t *testing.T) { relayOffice(t).importsFile(c.file, c.want, c.note) })
	}
	t.Run("several servers", func(t *testing.T) {
		o := relayOffice(t)
		o.apply("kind: Server, name: two, spec: {routingGroup: g, fqdn: two.x.test}")
		o.importsFile("Email\nkim@s.test\n", relayed, relay)
	})
	t.Run("generated address", func(t *testing.T) {
		o := relayOffice(t)
		o.apply(policyText("made", "primaryAddress: '%m@s.test'"))
		o.importsFile("Alias,Type\nkim,user\n", relayed, relay)
	})
}

func TestLaterImportsIntoASharedDomain(t *testing.T) {
	const relay, staff = "gets no mailbox here", "Alias,Email\nkim,kim@s.test\n"
	one := &directoryv1.HomeServerRule{Server: "one"}
	t.Run("a home server makes a mailbox, which stays", func(t *testing.T) {
		o := relayOffice(t)
		o.importsFile(staff, "kim kim@s.test >kim@s.test", relay)
		o.importsFile(staff, "kim kim@s.test", "", one)
		o.importsFile(staff+"lee,lee@s.test\n", "kim kim@s.test; lee lee@s.test >lee@s.test", relay)
		o.importsFile(ldif("k|objectClass: inetOrgPerson|uid: kim|mail: kim@s.test"), "kim kim@s.test", "")
	})
	t.Run("an adopted mailbox stays", func(t *testing.T) {
		o := relayOffice(t)
		o.apply(mailboxText("kim", "addresses: [kim@s.test]"))
		req := o.file(staff)
		req.HomeServers, req.Adopt = nil, true
		o.imports(req, "kim kim@s.test", "")
	})
	t.Run("the target follows the address", func(t *testing.T) {
		o := relayOffice(t)
		o.importsFile(staff, "kim kim@s.test >kim@s.test", relay)
		o.importsFile("Alias,Email\nkim,lee@s.test\n", "kim lee@s.test kim@s.test >lee@s.test", "")
	})
	t.Run("a file without types leaves a contact alone", func(t *testing.T) {
		o := relayOffice(t)
		o.run(o.request(": addresses: [kim@s.test], contact: {targetAddress: kim@out.test}"))
		o.importsFile(staff, "kim kim@s.test >kim@out.test", "")
	})
}

// The other system has the distribution group too, with members, moderators and an archive that an import does not see.
func TestLDAPLeavesGroupsOfASharedDomainToTheOtherSystem(t *testing.T) {
	const (
		kim     = "k: addresses: [kim@s.test]"
		staff   = "s: addresses: [staff@s.test], group: {members: [kim@s.test]}"
		people  = "kim kim@s.test >kim@s.test; "
		relayed = people + "staff staff@s.test >staff@s.test"
		here    = people + "staff staff@s.test has:kim"
		source  = "kind: DirectorySource, name: hr, spec: {urls: ['ldaps://dc.x.test'], bases: ['dc=x'], servers: [one]}"
	)
	sync := func(o *office, homes []*directoryv1.HomeServerRule, entries ...string) {
		req := o.request(entries...)
		req.HomeServers = homes
		o.run(req)
	}
	groupsHere := []*directoryv1.HomeServerRule{{Filter: "type = group", Server: "one"}}
	for name, c := range map[string]struct {
		homes   []*directoryv1.HomeServerRule
		entries []string
		want    string
	}{
		"by default":         {nil, []string{kim, staff}, relayed},
		"with a home server": {groupsHere, []string{kim, staff}, here},
		"beside a mailbox":   {nil, []string{"a: addresses: [ada@x.test]", kim, staff}, "ada ada@; " + here},
		"unshared domain":    {nil, []string{kim, "s: addresses: [staff@r.test], group: {members: [kim@s.test]}"}, people + "staff staff@r.test has:kim"},
		"alias in the domain": {nil, []string{kim, "s: addresses: [staff@x.test, staff@s.test], group: {members: [kim@s.test]}"},
			people + "staff staff@ staff@s.test >staff@s.test"},
	} {
		t.Run(name, func(t *testing.T) {
			o := relayOffice(t)
			o.apply(source)
			for range 2 {
				sync(o, c.homes, c.entries...)
				o.is(c.want)
			}
		})
	}
	t.Run("later imports", func(t *testing.T) {
		o := relayOffice(t)
		o.apply(source)
		sync(o, nil, kim, staff)
		sync(o, nil, "a: addresses: [ada@x.test]", kim, staff)
		o.is("ada ada@; " + relayed)
		sync(o, groupsHere, kim, staff)
		o.is(here)
		sync(o, nil, kim, staff)
		o.is(here)
	})
	t.Run("a file defines the group", func(t *testing.T) {
		o := relayOffice(t)
		sync(o, nil, kim, staff)
		o.is(here)
	})
}
