package convert

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Result is the outcome of one conversion.
type Result struct {
	Items     []Item
	Findings  []Finding
	Passwords []Password
	// Files has the texts of further files for /etc/postroad, by their names.
	Files map[string]string
	// Steps are what the administrator has to do on the host before the objects work.
	Steps []string
	// Differences are the ways in which this site's mail fares otherwise, although its settings are converted.
	Differences []string

	product string // "Postfix" or "Exchange"
	host    string
	place   *place
	names   map[directory.Key]bool // in lower case
	found   map[Finding]bool
	written map[string]string // the text of each of Passwords, by its path
}

// Item is an object, and the settings of the source that it was made from.
type Item struct {
	Object *directory.Object
	Origin string
}

// Password is the content of a password file that the objects name.
type Password struct {
	Path string
	Text string
}

// New begins the conversion of the server of a product that has the given host name.
func New(product, host string, target Target) (*Result, error) {
	r := &Result{product: product, host: host, names: map[directory.Key]bool{}, found: map[Finding]bool{}, written: map[string]string{},
		Files: map[string]string{}}
	var err error
	if r.place, err = newPlace(target, host, r.Label()); err != nil {
		return nil, err
	}
	if r.place.alone {
		r.add(r.place.group, "The site of the server.", &directoryv1.RoutingGroup{})
		r.add(r.place.server, "The server that replaces "+host+".", &directoryv1.Server{RoutingGroup: r.place.group, Fqdn: host})
	}
	for _, o := range r.place.existing {
		if o.GetServer() != nil && o.GetMetadata().GetName() == r.Server() && o.GetMetadata().GetLabel() == r.Label() { // or --prune would delete it
			r.ServerSpec()
		} else if o.GetOrganization() != nil && o.GetMetadata().GetLabel() == r.Label() {
			r.OrganizationSpec()
		}
	}
	return r, nil
}

// ServerSpec is the server's spec, for changes. An existing server becomes part of the file, with the settings that it has.
func (r *Result) ServerSpec() *directoryv1.Server {
	isServer := func(o *directory.Object) bool { return o.GetServer() != nil && o.GetMetadata().GetName() == r.Server() }
	if !r.taken(directory.KindServer, r.Server()) {
		old := r.place.existing[slices.IndexFunc(r.place.existing, isServer)]
		r.add(r.Server(), "The existing server, with the settings for the users of its host.", proto.Clone(old.GetServer()))
	}
	return r.Items[slices.IndexFunc(r.Items, func(i Item) bool { return isServer(i.Object) })].Object.GetServer()
}

// OrganizationSpec is like ServerSpec, for the Organization. The target must have one.
func (r *Result) OrganizationSpec() *directoryv1.Organization {
	old := r.place.existing[slices.IndexFunc(r.place.existing, func(o *directory.Object) bool { return o.GetOrganization() != nil })]
	if name := old.GetMetadata().GetName(); !r.taken(directory.KindOrganization, name) {
		r.add(name, "The existing organisation, with a size limit that lets the old server's mail pass.", proto.Clone(old.GetOrganization()))
	}
	return r.Items[slices.IndexFunc(r.Items, func(i Item) bool { return i.Object.GetOrganization() != nil })].Object.GetOrganization()
}

// Step records something that the administrator has to do, as whole sentences.
func (r *Result) Step(text string) {
	if !slices.Contains(r.Steps, text) {
		r.Steps = append(r.Steps, text)
	}
}

// Label marks the converted objects, so that a later conversion replaces them and nothing else.
func (r *Result) Label() string { return "from-" + strings.ToLower(r.product) }

// Server is the name of the server that the objects are for.
func (r *Result) Server() string { return r.place.server }

// Add makes an object of spec, which is a message such as *directoryv1.VirtualServer, and returns
// its name. That is name if it is valid and free, or else one like it. A virtual server or connector
// that takes the place of an existing one gets that one's name, so set bindings, clients, address
// spaces and senders before the call. Other fields of spec may still change afterwards.
//
// Add sets the fields that name the server and its routing group. Origin becomes the object's comment.
func (r *Result) Add(name, origin string, spec proto.Message) string {
	p := r.place
	p.settle(spec)
	o := objectOf(spec)
	kind := directory.KindOf(o)
	if old := p.replaced(o); old != "" && !r.taken(kind, old) {
		return r.add(old, origin+"\nIt replaces the existing "+kind+" "+old+".", spec)
	}
	base := Name(name)
	if p.alone && kind != directory.KindRecipient && kind != directory.KindAccount {
		base = p.server + "-" + base // the file must replace nothing in an organisation that it does not know
	}
	name = base
	for n := 2; r.taken(kind, name) || p.has(kind, name); n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	return r.add(name, origin, spec)
}

func (r *Result) add(name, origin string, spec proto.Message) string {
	o := objectOf(spec)
	o.Metadata = &directoryv1.Metadata{Kind: directory.KindOf(o), Name: name, Label: r.Label()}
	r.names[keyOf(o.Metadata.Kind, name)] = true
	r.Items = append(r.Items, Item{o, origin})
	return name
}

func (r *Result) taken(kind, name string) bool { return r.names[keyOf(kind, name)] }

// keyOf ignores letter case, as the rule for unique names does.
func keyOf(kind, name string) directory.Key {
	return directory.Key{Kind: kind, Name: strings.ToLower(name)}
}

// objectOf wraps spec without copying it. The message of a spec is named like its kind.
func objectOf(spec proto.Message) *directory.Object {
	o := new(directory.Object)
	m := spec.ProtoReflect()
	o.ProtoReflect().Set(directory.SpecField(string(m.Descriptor().Name())), protoreflect.ValueOfMessage(m))
	return o
}

// Name makes a valid name of an object from any text: "Floors 1 & 2" gives "floors-1-2".
func Name(text string) string {
	const longest = 200 // leaves room for the server's name and a number
	words := strings.FieldsFunc(strings.ToLower(text), func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < '0' || c > '9') && !strings.ContainsRune("._@", c)
	})
	name := strings.Join(words, "-")
	name = strings.Trim(name[:min(len(name), longest)], "._@-")
	return cmp.Or(name, "unnamed")
}

// PasswordFile is the path of a password file that the administrator has to write.
func (r *Result) PasswordFile(name string) string {
	return path.Join(r.place.passwords, Name(name)) + ".password"
}

// Password returns the path of a file for a password. The same name and password share one file.
func (r *Result) Password(name, password string) string {
	file := r.PasswordFile(name)
	for n := 2; ; n++ {
		text, exists := r.written[file]
		if !exists {
			r.written[file] = password
			r.Passwords = append(r.Passwords, Password{file, password})
		}
		if !exists || text == password {
			return file
		}
		file = r.PasswordFile(fmt.Sprintf("%s-%d", Name(name), n))
	}
}

// Objects are the converted objects, in the order in which they were added.
func (r *Result) Objects() []*directory.Object {
	objects := make([]*directory.Object, len(r.Items))
	for i, item := range r.Items {
		objects[i] = item.Object
	}
	return objects
}

// Finish ends the conversion. It fails if the objects could not be applied to the target.
func (r *Result) Finish() error {
	r.noteRivals()
	r.noteLeftovers()
	r.noteSizeLimit()
	r.noteProviders()
	// The existing objects come without their secrets, so they alone may break rules already.
	before := map[directory.Problem]bool{}
	for _, p := range directory.Validate(r.place.with(nil)) {
		before[p] = true
	}
	problems := slices.DeleteFunc(directory.Validate(r.place.with(r.Objects())), func(p directory.Problem) bool { return before[p] })
	if err := directory.Invalid(problems); err != nil {
		return fmt.Errorf("the converted objects could not be applied; correct the settings that they come from: %w", err)
	}
	return nil
}
