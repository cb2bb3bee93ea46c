package directory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Imported is what an import does.
type Imported struct {
	Changes   []Change // without recipients that stay as they are
	Revision  int64
	Warnings  []Problem
	Notes     []*directoryv1.ImportNote
	Unchanged int
	Entries   map[string]int          // by the name of a recipient that is written, its index among the request's entries
	Hold      *directoryv1.ImportHold // if it is set, the changes are not to be made
}

// importer compares the entries of a source with all stored recipients.
type importer struct {
	req        *directoryv1.ImportRequest
	config     map[Key]*Object
	conf       *Configuration
	check      *checker
	addressing *Addressing
	homeRules  []Query

	stored map[string]*Object // by name
	names  []string           // of these, sorted
	held   map[string]string  // name by AddressKey, as stored
	rows   []*importRow
	places map[*Object]string // of their recipients

	// hasMailboxes says that the source has mailboxes in Postroad, which are members of its distribution groups.
	hasMailboxes bool

	displaced map[*Object]bool // stored recipients whose entries are displaced

	after  map[string]*Object // as it will be
	owners map[string]string  // the same for held
}

// importRow is an entry on its way to a recipient.
type importRow struct {
	entry   *directoryv1.ImportEntry
	spec    *directoryv1.Recipient // a copy of the entry's, without what cannot be stored
	current *Object                // what was made of it before
	next    *Object                // nil: it is skipped
	notes   []*directoryv1.ImportNote
	skipped bool

	informal map[string]bool // by AddressKey, see [directoryv1.ImportEntry]
	lost     map[string]bool // the informal addresses that it does not get
	// displaced: stronger claims have taken all its addresses, so it is no recipient.
	displaced bool
	// homeGuessed: it is a mailbox for which nobody has chosen a server.
	homeGuessed bool
}

func (r *importRow) place() string { return printable(cmp.Or(r.entry.GetPlace(), r.entry.GetDn())) }

func (r *importRow) note(format string, args ...any) {
	r.notes = append(r.notes, &directoryv1.ImportNote{Place: r.place(), Reason: printable(fmt.Sprintf(format, args...)), Skipped: r.skipped})
}

func (r *importRow) skip(format string, args ...any) {
	r.next, r.skipped = nil, true
	r.note(format, args...)
}

// PlanImport says what makes the recipients of a source agree with its entries. What is wrong with
// an entry costs that entry or a part of it, never the import, and never a stored recipient.
// Nothing of the arguments is changed.
func PlanImport(req *directoryv1.ImportRequest, config map[Key]*Object, recipients map[string]*Object) (Imported, error) {
	all := slices.Collect(maps.Values(config))
	conf, err := NewConfiguration(0, all)
	if err != nil {
		return Imported{}, err
	}
	im := &importer{
		conf: conf, places: map[*Object]string{}, displaced: map[*Object]bool{},
		req: req, config: config, check: newChecker(all), addressing: NewAddressing(all),
		stored: recipients, names: slices.Sorted(maps.Keys(recipients)), held: Owners(recipients), after: maps.Clone(recipients),
	}
	if err := im.readRequest(); err != nil {
		return Imported{}, err
	}
	for _, e := range req.GetEntries() {
		im.rows = append(im.rows, im.read(e))
	}
	for _, e := range im.outsiders() {
		im.rows = append(im.rows, im.read(e))
	}
	im.weighClaims()
	im.match()
	im.hasMailboxes = slices.ContainsFunc(im.rows, im.isMailboxHere)
	im.build()
	notes := im.prune()
	im.grantAddresses()
	im.relayGenerated()
	im.resolveReferences()
	return im.result(notes), nil
}

// Owners are the names of recipients by the keys of their addresses.
func Owners(recipients map[string]*Object) map[string]string {
	owners := make(map[string]string, len(recipients))
	for name, o := range recipients {
		for _, a := range o.GetRecipient().GetAddresses() {
			owners[AddressKey(a)] = name
		}
	}
	return owners
}

func (im *importer) readRequest() error {
	c := im.check
	if len(c.byKind[KindOrganization]) == 0 {
		c.failf("", "there is no organisation; apply or restore it first")
	}
	if !ValidName(im.req.GetSource()) {
		c.failf("source", `is %q, must have letters, digits, ".", "-", "_", "@"; choose another name`, im.req.GetSource())
	}
	for _, rule := range im.req.GetHomeServers() {
		c.references("home server", KindServer, rule.GetServer(), c.servers[rule.GetServer()] != nil)
		im.homeRules = append(im.homeRules, c.query("filter of a home server", rule.GetFilter()))
	}
	return Invalid(c.sorted())
}

func (im *importer) owns(o *Object) bool {
	return o.GetMetadata().GetSource().GetName() == im.req.GetSource()
}

// decides reports whether the source has a field, so that an entry without a value clears it.
func (im *importer) decides(path string) bool {
	return len(im.req.GetFields()) == 0 || slices.Contains(im.req.GetFields(), path)
}

// fault is the first problem that a rule finds; empty: none.
func (im *importer) fault(rule func(c *checker)) string {
	im.check.problems, im.check.warnings = nil, nil
	rule(im.check)
	if len(im.check.problems) > 0 {
		return im.check.problems[0].Error()
	}
	return ""
}

// Bounds of what an entry brings: a recipient has to fit into one message of etcd and of gRPC.
const (
	maxText      = 1024
	maxAddresses = 1000
	maxMembers   = 100_000
)

// printable keeps a stranger's text from being anything else in terminals and header fields.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), maxText)], ""))
}

func (im *importer) read(e *directoryv1.ImportEntry) *importRow {
	r := &importRow{entry: e, spec: cmp.Or(proto.CloneOf(e.GetRecipient()), &directoryv1.Recipient{})}
	for _, text := range e.GetNotes() {
		r.note("%s", text)
	}
	eachField("", r.spec.ProtoReflect(), func(_ string, in protoreflect.Message, fd protoreflect.FieldDescriptor) {
		if fd.Kind() == protoreflect.StringKind && !fd.IsList() {
			in.Set(fd, protoreflect.ValueOfString(printable(in.Get(fd).String())))
		}
	})
	problem := e.GetProblem()
	list := r.spec.Addresses
	if members := len(r.spec.GetGroup().GetMembers()); len(list) > maxAddresses || members > maxMembers {
		problem = fmt.Sprintf("has %d addresses and %d members, may have %d and %d; divide it", len(list), members, maxAddresses, maxMembers)
	}
	r.spec.Addresses = nil
	for i, a := range list[:min(len(list), maxAddresses)] {
		a = printable(a)
		switch wrong := im.fault(func(c *checker) { c.address("address", a) }); {
		case wrong != "" && i == 0:
			problem = cmp.Or(problem, wrong)
		case wrong != "":
			r.note("%s", wrong)
		case !HasAddress(r.spec, a):
			r.spec.Addresses = append(r.spec.Addresses, a)
		}
	}
	if problem != "" {
		r.skip("%s", problem)
	}
	if informal := e.GetInformalAddresses(); len(informal) > 0 {
		r.informal = map[string]bool{}
		for _, a := range informal {
			r.informal[AddressKey(printable(a))] = true
		}
	}
	im.dropPrivate(r)
	im.routeOutside(r)
	return r
}

// wish is what the recipient would be called if nobody else were.
func (r *importRow) wish() string {
	local, _, _ := strings.Cut(PrimaryKey(r.spec), "@")
	if target := r.spec.GetContact().GetTargetAddress(); target != "" && AddressKey(target) == PrimaryKey(r.spec) {
		local = PrimaryKey(r.spec) // the short name may be that of an Account, which would send as the contact
	}
	if local == "*" {
		local = "catch-all"
	}
	p := r.spec.GetPerson()
	for _, name := range []string{r.spec.GetAlias(), local, p.GetGivenName() + "." + p.GetSurname(), r.spec.GetDisplayName()} {
		if name = strings.ToLower(name); !ValidName(name) || len(name) > maxName/2 || strings.HasSuffix(name, ".") {
			name = strings.TrimLeft(dotAtom(transliterate(strings.ReplaceAll(name, " ", "."))), ".-_")
		}
		if name != "" {
			return name
		}
	}
	return typeOf(r.spec)
}

// build makes the recipients, as far as each can be made by itself.
func (im *importer) build() {
	taken := make(map[string]int, len(im.names)) // by name, the last number that was tried behind it
	for _, name := range im.names {
		taken[strings.ToLower(name)] = 1
	}
	places := map[string]string{} // by ID
	for _, r := range im.rows {
		if first, twice := places[r.entry.GetId()]; twice && r.entry.GetId() != "" {
			r.skip("has the ID of %s; remove one of them", first)
		}
		places[r.entry.GetId()] = r.place()
		if r.skipped {
			continue
		}
		was := r.current.GetMetadata()
		wish := r.wish()
		meta := &directoryv1.Metadata{Kind: KindRecipient, Name: was.GetName(), Guid: was.GetGuid(), Revision: was.GetRevision()}
		if r.current == nil {
			for meta.Name, meta.Guid = wish, uuid.NewString(); taken[meta.Name] > 0; {
				taken[wish]++
				meta.Name = wish + "-" + strconv.Itoa(taken[wish])
			}
		}
		meta.Source = &directoryv1.Provenance{Name: im.req.GetSource(), Id: printable(r.entry.GetId()), Dn: printable(r.entry.GetDn())}
		spec := withoutReferences(r.spec)
		r.next = &Object{Metadata: meta, Spec: &directoryv1.Object_Recipient{Recipient: spec}}
		im.relay(r)
		im.relayGroup(r)
		if r.current != nil {
			im.update(r)
		}
		tidyContact(spec)
		if meta.Source.Id == "" {
			meta.Source.Address = cmp.Or(PrimaryKey(r.spec), was.GetSource().GetAddress())
		}
		if r.current != nil && len(r.spec.Addresses) == 0 {
			spec.Alias = cmp.Or(spec.Alias, r.current.GetRecipient().GetAlias())
		} else if spec.Alias == "" && wish != meta.Name {
			spec.Alias, _, _ = strings.Cut(wish, "@")
		}
		if wrong := cmp.Or(im.home(r), im.unfit(r.next)); wrong != "" {
			r.skip("%s", wrong)
		} else if r.current == nil {
			taken[meta.Name] = 1
		}
	}
}

// update keeps of a stored recipient what a person has set and what the source does not speak of.
func (im *importer) update(r *importRow) {
	meta := r.next.Metadata
	was := r.current.GetMetadata().GetSource()
	adopted := !im.owns(r.current)
	meta.Source.Edited = slices.Clone(was.GetEdited())
	keepUnknown(meta, r.current.GetMetadata())
	keepUnknown(meta.Source, was)
	if !adopted {
		meta.Label = r.current.Metadata.Label
		meta.Source.Id = cmp.Or(meta.Source.Id, was.GetId())
		meta.Source.Dn = cmp.Or(meta.Source.Dn, was.GetDn())
	}
	getsHome := im.isRelayedByDomain(r.current) && im.chosenHome(r) != ""
	given := map[string]bool{editPrimary: true, editType: r.spec.GetMailbox() == nil || getsHome}
	eachField("", r.spec.ProtoReflect(), func(path string, _ protoreflect.Message, _ protoreflect.FieldDescriptor) {
		given[path] = path != "addresses"
	})
	carryOver(r.next, r.current, func(path, edit string) bool {
		if _, edited := slices.BinarySearch(was.GetEdited(), edit); edited {
			return true
		}
		if adopted && (!given[path] || path == fieldHomeServer) {
			meta.Source.Edited = append(meta.Source.Edited, edit)
			return true
		}
		return !given[path] && !im.decides(path)
	})
	next := r.next.GetRecipient()
	next.Addresses = slices.DeleteFunc(next.Addresses, func(a string) bool {
		return len(r.lost) > 0 && r.lost[AddressKey(a)] && !slices.Contains(meta.Source.Edited, "addresses="+a)
	})
}

// unfit says why a recipient cannot be stored, whatever the others are.
func (im *importer) unfit(o *Object) string {
	r := o.GetRecipient()
	if !slices.ContainsFunc(r.Addresses, func(a string) bool { return !im.addressing.ends(o, a) }) && !im.addressing.serves(o) {
		return "has no address, and no RecipientPolicy makes one; give it one"
	}
	// Every aliases file has "postmaster: root".
	named := im.conf.Organization().Spec.GetPostmaster()
	otherPostmaster := named != "" && !HasAddress(r, named) && strings.HasPrefix(PrimaryKey(r), "postmaster@")
	if otherPostmaster && r.GetContact() != nil && im.addressing.ours(PrimaryKey(r)) {
		return fmt.Sprintf("would take the mail of %s, the Organization's postmaster; leave it out, or change that one", named)
	}
	// It would swallow our mail to somebody's private address.
	if own := ownAddresses(o); r.GetContact() == nil && len(own) > 0 && !slices.ContainsFunc(own, im.addressing.ours) {
		return fmt.Sprintf("%s is in no domain of ours; add the domain to a RecipientPolicy, or make it a contact", own[0])
	}
	return im.fault(func(c *checker) { c.recipient(withoutReferences(r), nil) })
}

// grantAddresses settles who has which: first who has it now, then who wants it as the primary
// one, then the first who wants it, then the policies.
func (im *importer) grantAddresses() {
	for !im.grantPrimaries() {
	}
	for r := range im.made {
		r.next.GetRecipient().Addresses = slices.DeleteFunc(r.next.GetRecipient().Addresses, func(a string) bool {
			if im.grant(r, AddressKey(a)) {
				return false
			}
			r.note("%s", im.whose(a))
			return true
		})
	}
	for r := range im.made {
		forward := AddressKey(r.spec.GetMailbox().GetForwardTo())
		im.addressing.give(r.next, func(key string) bool { return key != forward && im.owners[key] == "" && im.grant(r, key) })
	}
}

// grantPrimaries is false if it has skipped a stored recipient, whose addresses are not free after all.
func (im *importer) grantPrimaries() (settled bool) {
	for r := range im.made {
		im.after[r.next.Metadata.Name] = r.next
		im.places[r.next] = r.place()
	}
	im.owners = make(map[string]string, len(im.held))
	for name, o := range im.after {
		for _, a := range o.GetRecipient().GetAddresses() {
			if key := AddressKey(a); im.held[key] == name {
				im.owners[key] = name
			}
		}
	}
	for _, stored := range []bool{true, false} {
		settled = true
		for r := range im.made {
			list := r.next.GetRecipient().Addresses
			if stored != (r.current != nil) || len(list) == 0 || im.grant(r, AddressKey(list[0])) {
				continue
			}
			delete(im.after, r.next.Metadata.Name)
			if stored {
				im.after[r.next.Metadata.Name] = r.current
				settled = false
			}
			r.skip("%s", im.whose(list[0]))
		}
		if !settled {
			break
		}
	}
	return settled
}

func (im *importer) grant(r *importRow, key string) bool {
	im.owners[key] = cmp.Or(im.owners[key], r.next.Metadata.Name)
	return im.owners[key] == r.next.Metadata.Name
}

func (im *importer) whose(address string) string {
	o := im.after[im.owners[AddressKey(address)]]
	text := fmt.Sprintf("%s belongs to %s", address, KeyOf(o))
	source := o.GetMetadata().GetSource()
	switch {
	case indexOfAddress(o.Metadata.Generated, address) >= 0:
		return text + " by a RecipientPolicy; apply that recipient with exemptFromPolicies and without the address, or choose another here"
	case im.displaced[o]:
		return text + ", whose claim is weaker; delete that recipient, as --prune does unless something uses it"
	case source == nil:
		return text + ", which was made by hand; take the address from one of them, or adopt the recipient, which this source may then delete"
	case !im.owns(o) && im.config[Key{KindDirectorySource, source.GetName()}] == nil:
		return text + " of the source " + source.GetName() + "; take the address from one of them, or adopt the recipient, which this source may then delete"
	case !im.owns(o):
		text += " of the source " + source.GetName()
	case im.places[o] != "":
		text += " (" + im.places[o] + ")"
	}
	return text + "; take the address from one of them"
}

// made are the rows that are not skipped.
func (im *importer) made(yield func(*importRow) bool) {
	for _, r := range im.rows {
		if !r.skipped && !yield(r) {
			return
		}
	}
}

func (im *importer) result(notes []*directoryv1.ImportNote) (res Imported) {
	res.Entries = map[string]int{}
	for i, r := range im.rows {
		res.Notes = append(res.Notes, r.notes...)
		if r.skipped {
			continue
		}
		if proto.Equal(r.current, r.next) {
			im.after[r.next.Metadata.Name] = r.current
			res.Unchanged++
		} else if i < len(im.req.GetEntries()) {
			res.Entries[r.next.Metadata.Name] = i
		}
	}
	res.Notes = append(res.Notes, notes...)
	for _, name := range slices.Sorted(maps.Keys(im.after)) {
		if im.stored[name] != im.after[name] {
			res.Changes = append(res.Changes, changeOf(im.stored[name], im.after[name]))
		}
	}
	for _, name := range im.names {
		if im.after[name] == nil {
			res.Changes = append(res.Changes, changeOf(im.stored[name], nil))
		}
	}
	res.Hold = im.hold(res.Changes)
	return res
}
