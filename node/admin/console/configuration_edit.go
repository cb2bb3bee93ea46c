package console

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// objectEditor is the data of the page that creates or edits an object. The node keeps no draft:
// the form carries the text, and the object as it was read.
type objectEditor struct {
	review
	text     string
	original *directoryv1.Object // nil for a new object

	Back     string
	Reviewed bool
	Secret   bool
	Fields   []document.Explanation
	// ComesFrom warns that the object comes from a file.
	ComesFrom string
	// Theirs is what somebody else has done to the object while it was edited.
	Theirs objectDiffs
}

func editPage(r *request) (*content, error) {
	key := requestedObject(r)
	kind, err := document.Explain(key.Kind)
	if err != nil || !directory.IsKind(key.Kind) {
		return nil, status.Errorf(codes.InvalidArgument, "There is no kind %q. The kinds are %s.", key.Kind, strings.Join(directory.Kinds(), ", "))
	}
	e := &objectEditor{review: review{Button: "Apply"}, Back: objectLink(key), Secret: holdsSecret(key.Kind), Fields: kind.Fields}
	c := &content{title: "Edit " + key.Name, template: "configuration_edit", data: e}
	if key.Name == "" {
		c.title = "New " + key.Kind
		e.Back = link("/configuration", "kind", key.Kind)
	}
	switch {
	case r.Method == http.MethodPost:
		c.redirect, err = e.submit(r)
		c.status = e.status()
		e.ComesFrom = comesFrom(r, key)
	case key.Name == "":
		e.text = "kind: " + key.Kind + "\nname: \nspec:\n"
		for _, f := range kind.Fields {
			if f.Required {
				e.text += "  " + f.Name + ": \n"
			}
		}
	default:
		var answer *directoryv1.GetResponse
		if e.original, answer, err = readObject(r, key); err != nil {
			return nil, err
		}
		e.ComesFrom = view.ComesFrom(key.Kind, answer.GetFile())
		if !view.MayEdit(key.Kind, answer.GetFile()) {
			return nil, status.Error(codes.FailedPrecondition, e.ComesFrom)
		}
		if answer.GetFromCatalog() {
			return nil, errNoEtcd
		}
		e.text, err = editableYAML(e.original)
	}
	return c, err
}

// comesFrom warns that an object comes from a file. It is empty for a new object.
func comesFrom(r *request, key directory.Key) string {
	_, answer, _ := readObject(r, key) // the review reports what fails
	return view.ComesFrom(key.Kind, answer.GetFile())
}

// submit reviews or applies the form's text. The page shows a refusal above that text.
func (e *objectEditor) submit(r *request) (done string, err error) {
	e.text = strings.ReplaceAll(r.PostForm.Get("yaml"), "\r\n", "\n")
	e.Reviewed = true
	if err := r.expand(yamlWeight(e.text)); err != nil {
		return "", err
	}
	if encoded := r.PostForm.Get("original"); encoded != "" {
		if e.original, err = originalOf(r, encoded); err != nil {
			return "", err
		}
	}
	apply := func(dryRun bool, reason string) (*directoryv1.ApplyResponse, error) {
		return e.apply(r, dryRun, reason)
	}
	done = e.run(r, e.text, apply)
	if status.Code(e.err) != codes.Aborted || e.original == nil {
		return done, nil
	}

	// Somebody else was faster. The person sees that change, and the own text compared with its result.
	theirs := &directoryv1.Change{Action: directoryv1.Action_ACTION_CHANGED, Before: e.original}
	theirs.After, _, err = readObject(r, directory.KeyOf(e.original))
	if status.Code(err) == codes.NotFound {
		theirs.Action = directoryv1.Action_ACTION_DELETED
	} else if err != nil {
		return "", nil // the page shows the conflict as the node reported it
	}
	if e.Theirs, err = newObjectDiffs([]*directoryv1.Change{theirs}); err != nil {
		return "", err
	}
	e.original = theirs.GetAfter()
	e.review = review{Button: "Apply anyway"}
	r.PostForm.Del("seen")
	return e.run(r, e.text, apply), nil
}

// originalOf decodes the object as it was when the editor was opened.
func originalOf(r *request, encoded string) (*directoryv1.Object, error) {
	damaged := status.Error(codes.InvalidArgument, "The form is damaged. Open the object again.")
	original := &directoryv1.Object{}
	wire, notBase64 := base64.RawURLEncoding.DecodeString(encoded)
	weight, err := requestlimit.Weight(original.ProtoReflect().Descriptor(), wire)
	if cmp.Or(notBase64, err) != nil {
		return nil, damaged
	}
	if err := r.expand(weight); err != nil {
		return nil, err
	}
	if proto.Unmarshal(wire, original) != nil || original.GetMetadata() == nil {
		return nil, damaged
	}
	return original, nil
}

func (e *objectEditor) apply(r *request, dryRun bool, reason string) (*directoryv1.ApplyResponse, error) {
	objs, folds, err := document.ReadYAML(strings.NewReader(e.text), "YAML")
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if len(objs) != 1 {
		return nil, status.Errorf(codes.InvalidArgument,
			"The text has %d objects, and it must have one. To apply several objects together, use 'postroadctl apply'.", len(objs))
	}
	key := directory.KeyOf(objs[0])
	if e.original != nil && key != directory.KeyOf(e.original) {
		return nil, status.Errorf(codes.InvalidArgument, "The text must describe %s. To rename an object, create a new one and delete the old one.",
			directory.KeyOf(e.original))
	}
	warnings, err := folds.ReviewEdit(e.original)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	// With the revision, the node refuses to overwrite a change that the person has not seen.
	objs[0].Metadata.Revision = e.original.GetMetadata().GetRevision()
	resp, err := client.Apply(r.Context(), changeTimeout, r.conn, &directoryv1.ApplyRequest{Objects: objs, DryRun: dryRun, Reason: reason, Edited: true})
	if err != nil {
		return resp, err
	}
	resp.Warnings = append(warnings, resp.Warnings...)
	if !dryRun || e.original != nil {
		return resp, nil
	}
	for _, ch := range resp.GetChanges() {
		if ch.GetBefore() != nil && directory.KeyOf(ch.GetBefore()) == key {
			return nil, status.Errorf(codes.AlreadyExists, "%s exists already. Choose another name, or edit that object.", key)
		}
	}
	return resp, nil
}

// Original returns the object as it was read, for a hidden field.
func (e *objectEditor) Original() (string, error) {
	b, err := proto.Marshal(e.original)
	return base64.RawURLEncoding.EncodeToString(b), err
}

// Text returns the content of the text area. The characters that [legible] would replace are
// written as references, because an Arabic or Hebrew name must survive an edit of another line.
func (e *objectEditor) Text() template.HTML {
	var b strings.Builder
	for _, c := range template.HTMLEscapeString(e.text) {
		if legible(c) == c {
			b.WriteRune(c)
		} else {
			fmt.Fprintf(&b, "&#%d;", c)
		}
	}
	return template.HTML(b.String())
}

// Rows is the height of the text area.
func (e *objectEditor) Rows() int { return min(max(strings.Count(e.text, "\n")+3, 14), 36) }

// proposal is the data of a page that asks for a change without any text to edit.
type proposal struct {
	review
	Back string
	// Force is the address at which an undo also reverts later changes, if those are in its way.
	Force string
}

func (p *proposal) content(r *request, title string, change configChange) *content {
	done := p.run(r, "", change)
	if p.Reason == "" {
		p.Reason = title
	}
	return &content{title: title, template: "configuration_review", data: p, redirect: done, status: p.status()}
}

func deleteObjectPage(r *request) (*content, error) {
	key := requestedObject(r)
	p := &proposal{review: review{Button: "Delete"}, Back: objectLink(key)}
	var revision int64 // of the object in the dry run
	return p.content(r, "Delete "+key.String(), func(dryRun bool, reason string) (*directoryv1.ApplyResponse, error) {
		resp, err := directoryv1.NewDirectoryServiceClient(r.conn).Delete(r.Context(),
			&directoryv1.DeleteRequest{Kind: key.Kind, Name: key.Name, Revision: revision, DryRun: dryRun, Reason: reason})
		revision = resp.GetChange().GetBefore().GetMetadata().GetRevision()
		warnings := resp.GetWarnings()
		if warning := comesFrom(r, key); warning != "" {
			warnings = append(warnings, warning)
		}
		return &directoryv1.ApplyResponse{Changes: []*directoryv1.Change{resp.GetChange()}, Revision: resp.GetRevision(), Warnings: warnings}, err
	}), nil
}
