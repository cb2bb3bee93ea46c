package console

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const editAnn = "/configuration/edit?kind=Recipient&name=ann"

func configRecipient(name, displayName string, revision int64) *directoryv1.Object {
	return &directoryv1.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindRecipient, Name: name, Revision: revision, Guid: "00000000-0000-4000-8000-000000000001"},
		Spec:     &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{DisplayName: displayName, Addresses: []string{name + "@example.test"}}},
	}
}

// oneObject is a configuration of one object, which is changed by the rules of the real one.
type oneObject struct {
	*rig
	stored *directoryv1.Object
	reason string // of the last change
	file   *directoryv1.File
}

func newOneObject(t *testing.T, displayName string) *oneObject {
	f := newFake()
	c := &oneObject{rig: newRig(t, f), stored: configRecipient("ann", displayName, 7)}
	respond(f, directoryv1.DirectoryService_List_FullMethodName, func(*directoryv1.ListRequest) (*directoryv1.ListResponse, error) {
		if c.stored == nil {
			return nil, status.Error(codes.NotFound, "not found")
		}
		return &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: []*directoryv1.Object{c.stored}, File: c.file}}, nil
	})
	respond(f, directoryv1.DirectoryService_ApplyAll_FullMethodName, func(req *directoryv1.ApplyAllRequest) (*directoryv1.ApplyAllResponse, error) {
		ch, err := directory.Merge(req.GetPart().GetObjects()[0], c.stored)
		if err != nil {
			return nil, status.Error(codes.Aborted, err.Error())
		}
		if !req.GetPart().GetDryRun() {
			c.stored = ch.After
			c.reason = req.GetPart().GetReason()
		}
		return &directoryv1.ApplyAllResponse{Part: &directoryv1.ApplyResponse{Revision: 20, Warnings: []string{"a warning"},
			Changes: []*directoryv1.Change{{Action: ch.Action, Before: ch.Before, After: ch.After}}}}, nil
	})
	respond(f, directoryv1.DirectoryService_Delete_FullMethodName, func(req *directoryv1.DeleteRequest) (*directoryv1.DeleteResponse, error) {
		ch := &directoryv1.Change{Action: directoryv1.Action_ACTION_DELETED, Before: c.stored}
		if !req.GetDryRun() {
			if req.GetRevision() != c.stored.GetMetadata().GetRevision() {
				t.Errorf("the deletion has the revision %d", req.GetRevision())
			}
			c.stored = nil
		}
		return &directoryv1.DeleteResponse{Change: ch, Revision: 21}, nil
	})
	return c
}

// configForm returns what a browser sends when a person presses the button that makes the change,
// or else the one that reviews it.
func configForm(p reply, reason string) url.Values {
	form := url.Values{"reason": {reason}}
	for _, m := range regexp.MustCompile(`name="(original|seen)" value="([^"]*)"`).FindAllStringSubmatch(p.body, -1) {
		form.Set(m[1], m[2])
	}
	if m := regexp.MustCompile(`(?s)<textarea[^>]*>\n(.*)</textarea>`).FindStringSubmatch(p.body); m != nil {
		form.Set("yaml", strings.ReplaceAll(html.UnescapeString(m[1]), "\n", "\r\n"))
	}
	return form
}

// retype replaces some text in the editor and sends the form.
func (c *oneObject) retype(p reply, from, to, reason string) reply {
	form := configForm(p, reason)
	form.Set("yaml", strings.Replace(form.Get("yaml"), from, to, 1))
	return c.post(trust.RoleAdmin, editAnn, form)
}

func TestObjectsArePagedByTheNode(t *testing.T) {
	f := newFake()
	respond(f, directoryv1.DirectoryService_List_FullMethodName, func(req *directoryv1.ListRequest) (*directoryv1.ListResponse, error) {
		part := &directoryv1.GetResponse{}
		for i := range req.GetPage().GetLimit() {
			part.Objects = append(part.Objects, configRecipient(fmt.Sprint("user", req.GetPage().GetOffset()+i), "", 3))
		}
		part.Objects[0].GetRecipient().Addresses[0] = hostile
		return &directoryv1.ListResponse{Part: part, Totals: map[string]int32{"Recipient": 100_000}}, nil
	})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/configuration?kind=Recipient&q=user&page=3").is(http.StatusOK).isInert().
		has(">user149<", "Rows 101 to 150", "100000", "kind=Recipient&amp;page=4&amp;q=user").lacks(">user150<", "/configuration/edit")
	want := &directoryv1.ListRequest{Get: &directoryv1.GetRequest{Kind: "Recipient"}, Page: &directoryv1.Page{Search: "user", Offset: 100, Limit: 51}}
	if got := f.asked(directoryv1.DirectoryService_List_FullMethodName); len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("the node was asked %v", got)
	}
	r.get(trust.RoleViewer, "/configuration?page=-1").is(http.StatusBadRequest)
}

func TestOnlyAdministratorsChangeObjects(t *testing.T) {
	c := newOneObject(t, hostile)
	c.get(trust.RoleOperator, "/configuration/object?kind=Recipient&name=ann").is(http.StatusOK).isInert().lacks("/configuration/edit", "/configuration/delete")
	for _, target := range []string{editAnn, "/configuration/delete?kind=Recipient&name=ann", "/configuration/history/7/undo"} {
		c.post(trust.RoleOperator, target, nil).is(http.StatusForbidden)
	}
}

func TestEditAppliesOnlyWhatWasReviewed(t *testing.T) {
	c := newOneObject(t, hostile)
	p := c.get(trust.RoleAdmin, editAnn).is(http.StatusOK).isInert()
	p = c.retype(p, "", "", "").is(http.StatusOK).has("Nothing would change")
	p = c.retype(p, "addresses", "adresses", "").is(http.StatusBadRequest).has(`role="alert"`, "  adresses:")
	p = c.retype(p, "adresses", "addresses", "")
	c.retype(p, "name: ann", "name: bob", "").is(http.StatusBadRequest).has("must describe Recipient/ann")
	p = c.retype(p, "ann@", "anna@", "").is(http.StatusOK).has("<del", "<ins", "a warning").isInert()
	p = c.retype(p, "anna@", "anne@", "typo").is(http.StatusConflict).has("no longer the one that you reviewed", `value="typo"`)
	p = c.retype(p, "", "", " ").is(http.StatusConflict).has("Give a reason")
	if c.reason != "" {
		t.Fatal("the change was made too early")
	}
	if to := c.retype(p, "", "", "typo").is(http.StatusSeeOther).header.Get("Location"); to != "/configuration/history/20?applied=1" {
		t.Errorf("the browser is sent to %s", to)
	}
	if r := c.stored.GetRecipient(); c.reason != "typo" || r.GetAddresses()[0] != "anne@example.test" || r.GetDisplayName() != hostile {
		t.Errorf("stored %v for the reason %q", r, c.reason)
	}
}

func TestEditShowsTheChangeOfAnother(t *testing.T) {
	for name, theirs := range map[string]*directoryv1.Object{"changed": configRecipient("ann", "Ann Berg", 9), "deleted": nil} {
		t.Run(name, func(t *testing.T) {
			c := newOneObject(t, "Ann")
			p := c.retype(c.get(trust.RoleAdmin, editAnn), "ann@", "anna@", "")
			c.stored = theirs
			p = c.retype(p, "", "", "mine").has("Somebody else has changed", "<small>"+name, "anna@", "Apply anyway")
			if c.stored != theirs {
				t.Fatal("the other change was overwritten unseen")
			}
			c.retype(p, "", "", "mine").is(http.StatusSeeOther)
		})
	}
}

func TestNewObjectReplacesNone(t *testing.T) {
	c := newOneObject(t, "Ann")
	const target = "/configuration/edit?kind=Recipient"
	c.get(trust.RoleAdmin, target).is(http.StatusOK).has("kind: Recipient", "displayName")
	form := url.Values{"yaml": {"kind: Recipient\nname: ann\n"}}
	c.post(trust.RoleAdmin, target, form).is(http.StatusConflict).has("exists already", "name: ann")
	c.stored = nil
	c.post(trust.RoleAdmin, target, configForm(c.post(trust.RoleAdmin, target, form).has("created"), "new")).is(http.StatusSeeOther)
}

func TestDeleteAsksAgainAfterAChange(t *testing.T) {
	c := newOneObject(t, "Ann")
	const target = "/configuration/delete?kind=Recipient&name=ann"
	form := configForm(c.get(trust.RoleAdmin, target).is(http.StatusOK).has("<del"), "left")
	c.get(trust.RoleAdmin, target+"&"+form.Encode()).is(http.StatusOK)
	c.stored = configRecipient("ann", "Ann Berg", 9)
	p := c.post(trust.RoleAdmin, target, form).is(http.StatusConflict).has("Ann Berg")
	c.post(trust.RoleAdmin, target, configForm(p, "left")).is(http.StatusSeeOther)
	if c.stored != nil {
		t.Error("the object was not deleted")
	}
}

func TestDeleteAdmitsAnUnknownEffect(t *testing.T) {
	c := newOneObject(t, "")
	c.stored = &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: "Server", Name: "oslo-1"}, Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{}}}
	c.get(trust.RoleAdmin, "/configuration/delete?kind=Server&name=oslo-1").has("cannot simulate the deletion of Server/oslo-1").lacks("does not affect")
}

func TestHistoryOfTheConfiguration(t *testing.T) {
	entry := &directoryv1.LogEntry{Revision: 9, Who: hostile, Reason: hostile, Command: "apply", Changed: 60}
	var changes []*directoryv1.Change
	for range entry.GetChanged() {
		changes = append(changes, &directoryv1.Change{Action: directoryv1.Action_ACTION_CHANGED, Before: configRecipient("ann", "Ann", 7), After: configRecipient("ann", hostile, 9)})
	}
	f := newFake().
		set(directoryv1.DirectoryService_Log_FullMethodName, &directoryv1.LogResponse{Entries: []*directoryv1.LogEntry{entry}, Unconfirmed: &directoryv1.Unconfirmed{Revision: 9}}).
		set(directoryv1.DirectoryService_Logged_FullMethodName, &directoryv1.LoggedResponse{Entry: entry, Changes: changes})
	respond(f, directoryv1.DirectoryService_Undo_FullMethodName, func(req *directoryv1.UndoRequest) (*directoryv1.UndoResponse, error) {
		if !req.GetDryRun() {
			t.Error("a GET has changed the configuration")
		}
		if !req.GetForce() {
			return nil, status.Error(codes.Aborted, "changed again since")
		}
		return &directoryv1.UndoResponse{Part: &directoryv1.ApplyResponse{Changes: changes}}, nil
	})
	r := newRig(t, f)
	r.get(trust.RoleViewer, "/configuration/history").is(http.StatusOK).isInert().has("/configuration/history/9", "revision 9 is undone at")
	r.get(trust.RoleViewer, "/configuration/history?page=2").is(http.StatusOK).has("no older changes")
	r.get(trust.RoleViewer, "/configuration/history/9").is(http.StatusOK).isInert().has("<ins", "10 more objects").lacks("/undo")
	r.get(trust.RoleViewer, "/configuration/history/x").is(http.StatusNotFound)
	r.get(trust.RoleAdmin, "/configuration/history/9/undo").is(http.StatusConflict).has("changed again since", "undo?force=1").lacks(`name="seen"`)
	r.get(trust.RoleAdmin, "/configuration/history/9/undo?force=1").is(http.StatusOK).has(`action="/configuration/history/9/undo?force=1"`, `name="seen"`)
}

func TestObjectFromAFile(t *testing.T) {
	const ann = "/configuration/object?kind=Recipient&name=ann"
	c := newOneObject(t, "Ann")
	c.file = &directoryv1.File{Name: "people.yaml"}
	c.get(trust.RoleViewer, ann).has("people.yaml")
	c.retype(c.get(trust.RoleAdmin, editAnn).has("comes from the file people.yaml"), "ann@", "anna@", "").has("comes from the file people.yaml")
	c.file.Mounted = true
	c.get(trust.RoleAdmin, ann).has("mounted file people.yaml").lacks("/configuration/edit", "/configuration/delete")
	c.get(trust.RoleAdmin, editAnn).has("mounted file people.yaml").lacks("<textarea")
}

func TestAVirtualServerShowsItsChecks(t *testing.T) {
	c := newOneObject(t, "")
	c.stored.Metadata.Kind = directory.KindVirtualServer
	c.stored.Metadata.Name = "mx"
	c.stored.Spec = &directoryv1.Object_VirtualServer{VirtualServer: &directoryv1.VirtualServer{Server: "paris-1", Checks: []*directoryv1.Check{
		{Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_NON_FQDN_HELO}}, {PolicyService: &directoryv1.PolicyService{Address: "inet:127.0.0.1:10023"}},
		{Refuse: []directoryv1.Defect{directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT}}, {Match: "body-line ~ pills", Action: "REJECT"},
	}}}
	c.get(trust.RoleViewer, "/configuration/object?kind=VirtualServer&name=mx").is(http.StatusOK).has("checks", "non-fqdn-helo", "inet:127.0.0.1:10023",
		"unverified-recipient", "body-line ~ pills")
}
