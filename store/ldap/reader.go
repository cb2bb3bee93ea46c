package ldap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/people"
)

// Reader reads one source again and again, for one goroutine at a time.
type Reader struct {
	spec       *directoryv1.DirectorySource
	mapping    *people.Mapping
	filter     string
	attributes []string

	server  string           // whose stamps are known
	known   map[string]*item // by keyOf
	version int
	// shifted: a new DN was fetched, maybe later than an entry that has the old one.
	shifted bool
}

// item is an entry as it was last fetched.
type item struct {
	entry *directoryv1.ImportEntry // nil: no recipient
	dn    string                   // as the server writes it; empty if the entry has moved or gone since
	stamp string
	since time.Time // when that stamp was first seen
	// stale: it is to be fetched whatever its stamp says. missed: the last listing lacked it.
	stale, missed bool
}

// Result is all that a source has.
type Result struct {
	// Entries must not be changed.
	Entries []*directoryv1.ImportEntry
	// Version stays the same while the entries of one Reader do.
	Version int
	URL     string
	// Notes are about parts of the directory that are kept elsewhere or hidden.
	Notes []*directoryv1.ImportNote
}

// NewReader does not connect.
func NewReader(spec *directoryv1.DirectorySource) (*Reader, error) {
	m, err := people.MappingOf(spec)
	if err != nil {
		return nil, fmt.Errorf("attributes: %w", err)
	}
	attributes := markers()
	for _, a := range m.Attributes() {
		if a = strings.ToLower(a); !slices.Contains(attributes, a) {
			attributes = append(attributes, a)
		}
	}
	return &Reader{spec: spec, mapping: m, filter: cmp.Or(directory.SourceFilter(spec), m.Filter()), attributes: attributes, known: map[string]*item{}}, nil
}

// markers are the attributes that keyOf and stampOf need.
func markers() []string {
	return []string{"objectguid", "entryuuid", "nsuniqueid", "usnchanged", "entrycsn", "modifytimestamp"}
}

func first(r people.Record, attributes ...string) string {
	for _, a := range attributes {
		if v := r.Values[a]; len(v) > 0 {
			return v[0]
		}
	}
	return ""
}

func keyOf(r people.Record) string {
	return cmp.Or(first(r, "objectguid", "entryuuid", "nsuniqueid"), r.DN)
}

// stampOf is exact if each change gives another; a time stays the same for a second.
func stampOf(r people.Record) (stamp string, exact bool) {
	count := first(r, "usnchanged", "entrycsn")
	return count + first(r, "modifytimestamp"), count != ""
}

// Read asks the first server that gives a whole answer. With full it fetches every entry: stamps
// do not show that the account's rights have changed.
func (r *Reader) Read(ctx context.Context, full bool) (Result, error) {
	a, err := newAccess(r.spec)
	if err != nil {
		return Result{}, err
	}
	var failures []error
	for _, url := range r.spec.GetUrls() {
		res, err := r.readFrom(ctx, a, url, full)
		if errors.Is(err, errBroken) {
			res, err = r.readFrom(ctx, a, url, full)
		}
		if err == nil || ctx.Err() != nil {
			return res, ctx.Err()
		}
		failures = append(failures, fmt.Errorf("%s: %w", url, err))
		if errors.Is(err, errAccount) {
			break // each attempt counts towards locking the account
		}
	}
	return Result{}, cmp.Or(errors.Join(failures...), errors.New("urls is empty; name a server"))
}

// maxPasses ends the reading of a directory that never rests.
const maxPasses = 3

// readFrom repeats until a pass finds nothing new. Pages are no snapshot: they miss an entry that
// moves meanwhile, and may have a group from before its member was renamed.
func (r *Reader) readFrom(ctx context.Context, a access, url string, full bool) (Result, error) {
	c, err := a.connect(ctx, url)
	if err != nil {
		return Result{}, err
	}
	defer c.close()
	id, err := c.identity()
	if err != nil {
		return Result{}, err
	}
	if server := url + " " + id; full || server != r.server {
		r.server = server
		for _, it := range r.known {
			it.stale = true
		}
	}
	for _, it := range r.known {
		it.missed = false
	}
	if len(r.known) == 0 {
		if err := r.search(c, r.attributes, r.keep); err != nil {
			return Result{}, err
		}
	}
	for range maxPasses {
		again, err := r.pass(c)
		if err != nil {
			return Result{}, err
		}
		if !again {
			break
		}
	}
	notes, err := c.stateNotes(r.spec)
	if err != nil {
		return Result{}, err
	}
	return Result{Entries: r.entries(), Version: r.version, URL: url, Notes: append(referralNotes(c.referrals), notes...)}, nil
}

func (r *Reader) search(c *conn, attributes []string, each func(people.Record)) error {
	for _, base := range r.spec.GetBases() {
		if err := c.subtree(base, r.filter, attributes, each); err != nil {
			return err
		}
	}
	return nil
}

// pass lists all entries and fetches those that differ. What an error leaves undone stays stale.
func (r *Reader) pass(c *conn) (again bool, err error) {
	listed := make(map[string]string, len(r.known)) // DN by key, once if bases overlap
	err = r.search(c, markers(), func(rec people.Record) {
		key := keyOf(rec)
		listed[key] = rec.DN
		if it := r.known[key]; it != nil {
			stamp, _ := stampOf(rec)
			it.stale = it.stale || it.stamp != stamp || it.dn != rec.DN
		}
	})
	if err != nil {
		return false, err
	}
	r.suspectReferences(listed)
	for key, it := range r.known {
		dn, there := listed[key]
		if dn != it.dn {
			// Another entry may have this DN for a while. Forgetting it has the groups that name it
			// fetched again, even if this entry gets it back.
			it.dn = ""
		}
		if !there && it.missed {
			delete(r.known, key)
			r.version++
			continue
		}
		it.missed = !there
		again = again || it.missed
	}
	var wanted []string
	for key, dn := range listed {
		if it := r.known[key]; it == nil || it.stale {
			wanted = append(wanted, dn)
		}
	}
	slices.Sort(wanted) // so that a read that fails halfway can be repeated exactly
	before := r.version
	fetched := 0
	err = r.fetch(c, wanted, func(rec people.Record) {
		fetched++
		r.keep(rec)
	})
	return again || r.version != before || fetched < len(wanted), err
}

// fetch asks for single entries, unless all cost less than so many round trips.
func (r *Reader) fetch(c *conn, dns []string, each func(people.Record)) error {
	if len(dns) > max(20, len(r.known)/50) {
		return r.search(c, r.attributes, each)
	}
	for _, dn := range dns {
		if err := c.one(dn, r.filter, r.attributes, each); err != nil {
			return err
		}
	}
	return nil
}

// suspectReferences is for Active Directory, where a group keeps its stamp when a member is renamed
// or deleted. One who is new may have moved in, and be named by a DN that was never listed.
func (r *Reader) suspectReferences(listed map[string]string) {
	var stayed []*item
	for key, it := range r.known {
		if dn, there := listed[key]; there && dn == it.dn {
			stayed = append(stayed, it)
		}
	}
	if !r.shifted && len(stayed) == len(listed) && len(stayed) == len(r.known) {
		return
	}
	r.shifted = false
	steady := make(map[string]bool, len(stayed))
	for _, it := range stayed {
		steady[strings.ToLower(it.entry.GetDn())] = true
	}
	for _, it := range stayed {
		it.stale = it.stale || slices.ContainsFunc(references(it.entry.GetRecipient()), func(name string) bool {
			return strings.Contains(name, "=") && !steady[strings.ToLower(name)]
		})
	}
}

func references(r *directoryv1.Recipient) []string {
	return slices.Concat(r.GetGroup().GetMembers(), r.GetRestrictions().GetAcceptFrom(), r.GetRestrictions().GetRejectFrom(),
		[]string{r.GetGroup().GetOwner(), r.GetMailbox().GetForwardTo()})
}

func (r *Reader) keep(rec people.Record) {
	var entry *directoryv1.ImportEntry
	if !r.spec.GetSkipDisabled() || !r.mapping.Disabled(rec) {
		entry = r.mapping.Entry(rec)
	}
	it := r.known[keyOf(rec)]
	if it == nil {
		it = &item{}
		r.known[keyOf(rec)] = it
	}
	if !proto.Equal(it.entry, entry) {
		it.entry = entry
		r.version++
	}
	stamp, exact := stampOf(rec)
	if it.stamp != stamp {
		it.stamp = stamp
		it.since = time.Now()
	}
	r.shifted = r.shifted || it.dn != rec.DN
	it.dn = rec.DN
	it.missed = false
	it.stale = stamp == "" || !exact && time.Since(it.since) < 2*time.Second
}

// entries are in one order on every node, which decides who gets a name that two want.
func (r *Reader) entries() []*directoryv1.ImportEntry {
	list := make([]*directoryv1.ImportEntry, 0, len(r.known))
	for _, it := range r.known {
		if it.entry != nil {
			list = append(list, it.entry)
		}
	}
	slices.SortFunc(list, func(a, b *directoryv1.ImportEntry) int { return strings.Compare(a.GetDn(), b.GetDn()) })
	return list
}

// referralNotes leaves out the partitions that every Active Directory refers to, which have no people.
func referralNotes(urls map[string]bool) (notes []*directoryv1.ImportNote) {
	for _, url := range slices.Sorted(maps.Keys(urls)) {
		if !slices.ContainsFunc([]string{"/cn=configuration,", "/cn=schema,", "/dc=domaindnszones,", "/dc=forestdnszones,"},
			func(partition string) bool { return strings.Contains(strings.ToLower(url), partition) }) {
			notes = append(notes, &directoryv1.ImportNote{
				Place:  fmt.Sprintf("%.200q", url),
				Reason: "is a referral, and is not followed; if recipients are there, add a source for it, or read a global catalog (port 3269)",
			})
		}
	}
	return notes
}
