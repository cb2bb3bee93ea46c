package directory_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// office is a directory in memory. After each change the whole of it must be valid.
type office struct {
	t          rapid.TB
	config     map[directory.Key]*directory.Object
	recipients map[string]*directory.Object
}

func newOffice(t rapid.TB) *office {
	o := &office{t, map[directory.Key]*directory.Object{}, map[string]*directory.Object{}}
	o.apply(`kind: Organization, name: o`, `kind: RoutingGroup, name: g`,
		`kind: Server, name: one, spec: {routingGroup: g, fqdn: one.x.test}`, `kind: Server, name: two, spec: {routingGroup: g, fqdn: two.x.test}`,
		`kind: RecipientPolicy, name: default, spec: {domains: [{domain: x.test}]}`)
	return o
}

func (o *office) decode(text string) *directory.Object {
	o.t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader("{"+text+"}"), text)
	if err != nil {
		o.t.Fatal(err)
	}
	return objs[0]
}

func (o *office) apply(texts ...string) (changes []directory.Change) {
	o.t.Helper()
	for _, text := range texts {
		want := o.decode(text)
		current := o.config[directory.KeyOf(want)]
		if want.GetRecipient() != nil {
			current = o.recipients[want.Metadata.Name]
		}
		ch, err := directory.Merge(want, current)
		if err != nil {
			o.t.Fatal(err)
		}
		changes = append(changes, ch)
		if want.GetRecipient() == nil {
			o.config[directory.KeyOf(want)] = ch.After
		}
	}
	owners := directory.Owners(o.recipients)
	changes = directory.NewAddressing(slices.Collect(maps.Values(o.config))).Apply(changes, o.recipients, func(key string) string { return owners[key] })
	o.store(changes)
	return changes
}

func (o *office) store(changes []directory.Change) {
	o.t.Helper()
	for _, ch := range changes {
		if ch.After == nil {
			delete(o.recipients, ch.Key().Name)
		} else if ch.After.GetRecipient() != nil {
			o.recipients[ch.Key().Name] = ch.After
		}
	}
	if err := directory.Invalid(directory.Validate(slices.AppendSeq(slices.Collect(maps.Values(o.config)), maps.Values(o.recipients)))); err != nil {
		o.t.Fatalf("%v\nin %s", err, o)
	}
}

// request has entries "ID: FIELDS", with the DN cn=ID, or ": FIELDS" as files have them.
func (o *office) request(entries ...string) *directoryv1.ImportRequest {
	o.t.Helper()
	req := &directoryv1.ImportRequest{Source: "hr", Prune: true, MaxRemoval: 100, HomeServers: []*directoryv1.HomeServerRule{{Server: "one"}}}
	for i, text := range entries {
		id, fields, _ := strings.Cut(text, ":")
		e := &directoryv1.ImportEntry{Place: fmt.Sprint("line ", i+1), Id: id, Recipient: o.decode("kind: Recipient, name: x, spec: {" + fields + "}").GetRecipient()}
		if id != "" {
			e.Dn = "cn=" + id
		}
		if e.Recipient.Type == nil {
			e.Recipient.Type = &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{}}
		}
		req.Entries = append(req.Entries, e)
	}
	return req
}

func (o *office) run(req *directoryv1.ImportRequest) directory.Imported {
	o.t.Helper()
	res, err := directory.PlanImport(req, o.config, o.recipients)
	if err != nil {
		o.t.Fatal(err)
	}
	if res.Hold == nil {
		o.store(res.Changes)
	}
	return res
}

// String is short: "ada ada@ @two; staff staff@ has:ada".
func (o *office) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(o.recipients)) {
		r := o.recipients[name].GetRecipient()
		words := append([]string{name}, r.Addresses...)
		for _, w := range [][2]string{
			{"@", strings.TrimPrefix(r.GetMailbox().GetHomeServer(), "one")}, {">", r.GetContact().GetTargetAddress() + r.GetMailbox().GetForwardTo()},
			{"via:", r.GetContact().GetMailHost()}, {"copy:", strings.Join(r.GetContact().GetCopyTo(), ",")},
			{"has:", strings.Join(r.GetGroup().GetMembers(), ",")}, {"owner:", r.GetGroup().GetOwner()},
			{"from:", strings.Join(r.GetRestrictions().GetAcceptFrom(), ",")}, {"called:", r.DisplayName},
		} {
			if w[1] != "" {
				words = append(words, w[0]+w[1])
			}
		}
		all = append(all, strings.ReplaceAll(strings.Join(words, " "), "@x.test", "@"))
	}
	return strings.Join(all, "; ")
}

func (o *office) is(want string) {
	o.t.Helper()
	if got := o.String(); got != want {
		o.t.Fatalf("recipients are\n%s\nwant\n%s", got, want)
	}
}
