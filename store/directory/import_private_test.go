package directory_test

import (
	"testing"
)

func TestPrivateAddressesAreLeftOut(t *testing.T) {
	const left = "pat@home.test is left out: it is in no domain of ours"
	for name, c := range map[string]struct{ file, want, note string }{
		"second":        {ldif("p|uid: pat|mail: pat@x.test|mail: pat@home.test"), "pat pat@", left},
		"first":         {ldif("p|uid: pat|mail: pat@home.test|mailLocalAddress: pat@x.test"), "pat pat@", left},
		"second column": {"Email,Email 2\npat@x.test,pat@home.test\n", "pat pat@", left},
		"of a contact":  {ldif("p|mail: pat@x.test|mail: pat@home.test|targetAddress: pat@work.test"), "pat pat@ >pat@work.test", left},
		"its target":    {ldif("p|mail: pat@x.test|mail: pat@home.test|targetAddress: pat@home.test"), "pat pat@ pat@home.test >pat@home.test", ""},
		"a member": {ldif("p|uid: pat|mail: pat@x.test|mail: pat@home.test", "g|mail: g@x.test|rfc822MailMember: pat@home.test"),
			"g g@ has:pat@home.test; pat pat@; pat@home.test pat@home.test >pat@home.test", left},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			o.imports(o.file(c.file), c.want, c.note)
		})
	}
	t.Run("stored by an earlier version", func(t *testing.T) {
		o := newOffice(t)
		req := o.file("Mail,UserPrincipalName\npat@home.test;pat@x.test,\n")
		informal := req.Entries[0].InformalAddresses
		req.Prune = false
		req.Entries[0].InformalAddresses = nil
		o.imports(req, "pat pat@home.test pat@", "")
		req.Entries[0].InformalAddresses = informal
		o.imports(req, "pat pat@", left)
	})
}
