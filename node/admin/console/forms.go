package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// task is a change of the configuration that has a form.
type task struct {
	Path, Title, About string
	// fill asks for the form's fields and, once the form is ready, plans the change. It runs for
	// every request, so a change always starts from the objects as they are now.
	fill func(*form) error
	// ForAll is true for an entry of the page Tasks that only shows something, and so has no form.
	ForAll bool
	// HelpDesk opens the task to the role helpdesk. A member of etcd still judges each change.
	HelpDesk bool
}

// role returns the least role that may use the task.
func (t task) role() trust.Role {
	switch {
	case t.ForAll:
		return trust.RoleViewer
	case t.HelpDesk:
		return trust.RoleHelpDesk
	}
	return trust.RoleAdmin
}

func (t task) pages() (pages []page) {
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		pages = append(pages, page{pattern: method + " " + t.Path, role: t.role(), timeout: changeTimeout, load: t.load})
	}
	return pages
}

// form is one request for a task, and the data of its page. The node keeps no draft: the page
// carries all that was typed.
type form struct {
	review
	About, Back string
	Fields      []*field
	// YAML is the address of the editor for the same object, if there is one.
	YAML string
	// Outcome says in plain sentences what the change does.
	Outcome []string
	// Links lead to the pages that help with a problem or a decision.
	Links []formLink
	// Nothing says why the form has no fields.
	Nothing string
	// Lists stand below the fields, and show how things are now.
	Lists []formList
	// Reviewed is true if the page shows the review in place of the fields.
	Reviewed, Unchanged bool

	r      *request
	title  string
	sent   bool
	edit   layout.Edit
	reason string // a proposal, which the person may change
	done   string // the address of the page that follows; that of the change in the history if empty
	// then does the part of a task that is no change of the configuration, and returns the page that follows.
	then func(revision int64) *content
}

type formLink struct{ Text, Address string }

// link offers a page, unless that is a task which the person may not use.
func (f *form) link(text, address string) {
	f.Links = append(f.Links, usable(f.r.who.Role, []formLink{{text, address}})...)
}

type formList struct {
	Title string
	Table table
}

func (t task) load(r *request) (*content, error) {
	f := &form{review: review{Button: "Apply"}, About: t.About, Back: "/tasks", r: r, title: t.Title,
		sent: r.Method == http.MethodPost && !r.PostForm.Has("back")}
	if err := t.fill(f); err != nil && r.Method == http.MethodGet {
		return nil, err
	} else if err != nil {
		f.refuse(err)
		f.keepUnasked()
	}
	c := &content{title: f.title, template: "forms_form", data: f}
	if f.ready() {
		done := f.run(r, f.typed(), f.apply)
		switch {
		case done != "" && f.then != nil:
			return f.then(f.revision), nil
		case done != "" && f.done != "":
			c.redirect = withApplied(f.done, f.revision)
		default:
			c.redirect = done
		}
		f.Reviewed = len(f.Diffs.Objects) > 0
		f.Reason = cmp.Or(f.Reason, fmt.Sprintf("%.100s", f.reason))
		f.Unchanged = !f.Reviewed && f.err == nil
		f.blameFields()
	}
	c.status = f.status()
	if f.Faulty() {
		c.status = http.StatusBadRequest
	}
	return c, nil
}

// withApplied adds the revision to an address, for the part "applied" of its page.
func withApplied(target string, revision int64) string {
	if strings.Contains(target, "?") {
		return fmt.Sprint(target, "&applied=", revision)
	}
	return fmt.Sprint(target, "?applied=", revision)
}

// ready reports whether the person has sent the form, and nothing is wrong with it so far.
func (f *form) ready() bool { return f.sent && f.err == nil && f.Nothing == "" && !f.Faulty() }

// Faulty reports whether a field has a problem.
func (f *form) Faulty() bool {
	return slices.ContainsFunc(f.Fields, func(fd *field) bool { return fd.Problem != "" })
}

func (f *form) say(format string, args ...any) {
	f.Outcome = append(f.Outcome, fmt.Sprintf(format, args...))
}

// find returns an object as etcd has it now, or nil if there is none.
func (f *form) find(key directory.Key) (*directoryv1.Object, *directoryv1.File, error) {
	if !directory.ValidName(key.Name) {
		return nil, nil, nil
	}
	o, answer, err := readObject(f.r, key)
	switch {
	case status.Code(err) == codes.NotFound:
		return nil, nil, nil
	case answer.GetFromCatalog():
		return nil, nil, errNoEtcd
	}
	return o, answer.GetFile(), err
}

var errNoEtcd = status.Error(codes.Unavailable, "etcd does not answer, so nothing can be changed now. The overview shows why.")

// open returns an object that is to be changed. If it is missing or cannot be changed here, the
// named field says so and the object is nil.
func (f *form) open(at string, key directory.Key) (*directoryv1.Object, error) {
	o, file, err := f.find(key)
	switch {
	case err != nil:
		return nil, err
	case o == nil:
		f.fail(at, "There is no %s named %s. Check the spelling, or search for it on the Configuration page.", key.Kind, key.Name)
	case file.GetMounted():
		f.fail(at, "%s: %s", directory.KeyOf(o), view.ComesFrom(key.Kind, file))
		return nil, nil
	case file != nil:
		f.edit.Notes = append(f.edit.Notes, directory.KeyOf(o).String()+": "+view.ComesFrom(key.Kind, file))
	}
	return o, nil
}

// create plans a new object. The node never changes a GUID, so the fresh one keeps the object from
// replacing another that has this name by then.
func (f *form) create(o *directoryv1.Object) {
	o.Metadata.Kind = directory.KindOf(o)
	o.Metadata.Guid = uuid.NewString()
	f.edit.Put = append(f.edit.Put, o)
}

// change plans to store an object that was read and altered. Its revision guards the changes of others.
func (f *form) change(o *directoryv1.Object) { f.edit.Put = append(f.edit.Put, o) }

// remove plans a deletion. Each deletion is a revision of its own, after the other objects.
func (f *form) remove(o *directoryv1.Object) { f.edit.Delete = append(f.edit.Delete, o) }

func (f *form) apply(dryRun bool, reason string) (*directoryv1.ApplyResponse, error) {
	resp, err := client.Edit(f.r.Context(), changeTimeout, f.r.conn, f.edit, reason, dryRun)
	resp.Warnings = append(resp.Warnings, f.edit.Notes...)
	return resp, err
}

// blameFields moves the lines of the node's refusal to the fields that they are about.
func (f *form) blameFields() {
	if status.Code(f.err) != codes.InvalidArgument {
		return
	}
	var rest []string
	for line := range strings.SplitSeq(strings.TrimPrefix(f.Problem, directory.ErrInvalid.Error()+"\n"), "\n") {
		if !slices.ContainsFunc(f.edit.Put, func(o *directoryv1.Object) bool { return f.blame(directory.KeyOf(o), line) }) {
			rest = append(rest, line)
		}
	}
	f.Problem = strings.Join(rest, "\n")
	f.Reviewed = false
	f.Diffs = objectDiffs{}
}

// blame puts a line in the format of [directory.Problem] at its field, if it has one.
func (f *form) blame(key directory.Key, line string) bool {
	line, ok := strings.CutPrefix(line, key.String()+": ")
	path, rule, _ := strings.Cut(line, ": ")
	path, _, _ = strings.Cut(path, "[")
	if path == "guid" {
		path = "name"
		rule = key.String() + " exists already; choose another name"
	}
	for _, fd := range f.Fields {
		if ok && fd.Path == path {
			f.fail(fd.Name, "%s: %s.", fd.Label, rule)
			return true
		}
	}
	// The fault of a whole block is shown at a field that the person has changed in it.
	for _, fd := range f.Fields {
		if ok && fd.Value != fd.Was && strings.HasPrefix(fd.Path, path+".") {
			f.fail(fd.Name, "%s: %s.", path, rule)
			return true
		}
	}
	return false
}
