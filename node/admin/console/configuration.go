package console

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	// configPageSize is the number of objects or changes on one page.
	configPageSize = 50
	// changeTimeout leaves time to check a change against many recipients.
	changeTimeout = 2 * time.Minute
)

func configurationSection() section {
	pages := []page{
		{pattern: "GET /configuration", load: objectsPage},
		{pattern: "GET /configuration/object", load: objectPage},
		{pattern: "GET /configuration/history", refresh: live, load: configHistoryPage},
		{pattern: "GET " + auditPath, timeout: downloadWithin, load: auditPage},
		{pattern: "GET " + auditPath + ".csv", timeout: downloadWithin, load: auditFile},
		{pattern: "GET /configuration/history/{revision}", load: loggedChangePage},
	}
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		pages = append(pages,
			page{pattern: method + " /configuration/edit", role: trust.RoleAdmin, timeout: changeTimeout, load: editPage},
			page{pattern: method + " /configuration/delete", role: trust.RoleAdmin, timeout: changeTimeout, load: deleteObjectPage},
			page{pattern: method + " /configuration/history/{revision}/undo", role: trust.RoleAdmin, timeout: changeTimeout, load: undoPage})
	}
	return section{Name: "Configuration", Path: "/configuration", Icon: "M4 7h9M17 7h3M4 17h3M11 17h9M15 4v6M9 14v6", pages: pages}
}

// configPager is the place of a page in a long list.
type configPager struct {
	number         int // from 1
	First, Last    int // the numbers of the rows shown
	Previous, Next string
}

func newConfigPager(r *request) (configPager, error) {
	text := cmp.Or(r.Form.Get("page"), "1")
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > 1e6 {
		return configPager{}, status.Errorf(codes.InvalidArgument, "The page %q does not exist. Pages are numbered from 1.", text)
	}
	return configPager{number: n}, nil
}

func (p *configPager) offset() int { return (p.number - 1) * configPageSize }

// show takes the number of rows from the offset on, and returns how many of them fit on the page.
func (p *configPager) show(rows int) int {
	if p.number > 1 {
		p.Previous = strconv.Itoa(p.number - 1)
	}
	if rows > configPageSize {
		p.Next = strconv.Itoa(p.number + 1)
		rows = configPageSize
	}
	p.First = p.offset() + 1
	p.Last = p.offset() + rows
	return rows
}

type objectList struct {
	Kinds []kindTotal
	Total int32
	Table table
	Pager configPager
}

type kindTotal struct {
	Name  string
	Total int32
}

func objectsPage(r *request) (*content, error) {
	pager, err := newConfigPager(r)
	if err != nil {
		return nil, err
	}
	// The one object beyond the page shows whether another page follows.
	resp, err := client.Page(r.Context(), pageTimeout, r.conn, r.Form.Get("kind"),
		&directoryv1.Page{Search: r.Form.Get("q"), Offset: int32(pager.offset()), Limit: configPageSize + 1})
	if err != nil {
		return nil, err
	}
	objs := resp.GetPart().GetObjects()
	objs = objs[:pager.show(len(objs))]
	list := objectList{Table: plainTable(view.NewTable("NAME", "KIND", "SUMMARY", "REVISION")), Pager: pager}
	for _, kind := range directory.Kinds() {
		list.Kinds = append(list.Kinds, kindTotal{kind, resp.GetTotals()[kind]})
		list.Total += resp.GetTotals()[kind]
	}
	for _, o := range objs {
		key := directory.KeyOf(o)
		summary := cmp.Or(view.ObjectSummary(o), o.GetRoutingGroup().GetDescription())
		if name := o.GetRecipient().GetDisplayName(); name != "" {
			summary = name + ", " + summary
		}
		list.Table.Rows = append(list.Table.Rows, row{Cells: []cell{
			{Text: key.Name, Link: objectLink(key)},
			{Text: key.Kind},
			{Text: summary},
			{Text: fmt.Sprint(o.GetMetadata().GetRevision())},
		}})
	}
	return &content{title: "Configuration", template: "configuration", data: list}, nil
}

// New returns the address at which an object of a kind is created.
func (objectList) New(kind string) string {
	if kind == directory.KindSMTPConnector {
		return newConnectorAddress
	}
	return link("/configuration/edit", "kind", kind)
}

// objectLink has the name in the query, because a name such as ".." cannot be part of a path.
func objectLink(key directory.Key) string {
	return link("/configuration/object", "kind", key.Kind, "name", key.Name)
}

// shownObject is the data of an object's page.
type shownObject struct {
	*directoryv1.Metadata
	Lines []yamlLine
	Uses  []directory.Key
	// Kept is true if etcd did not answer, so that the object comes from the node's own copy.
	Kept bool
	// Secret is true for the kinds whose secrets are not shown.
	Secret bool
	// File is the file that the object comes from, or nil. ComesFrom says so in words.
	File      *directoryv1.File
	ComesFrom string
	Editable  bool
	Tasks     []formLink
	// Page is the address of a recipient's own page.
	Page   string
	Locked bool
}

// yamlLine is a line of YAML, divided so that the names of fields can have a colour of their own.
type yamlLine struct{ Field, Rest string }

func objectPage(r *request) (*content, error) {
	o, answer, err := readObject(r, requestedObject(r))
	if err != nil {
		return nil, err
	}
	text, err := editableYAML(o)
	if err != nil {
		return nil, err
	}
	uses := directory.References(o)
	shown := shownObject{
		Metadata: o.GetMetadata(), Uses: slices.Compact(uses[:min(len(uses), configPageSize)]),
		Kept: answer.GetFromCatalog(), Secret: holdsSecret(directory.KindOf(o)), File: answer.GetFile(),
		ComesFrom: view.ComesFrom(directory.KindOf(o), answer.GetFile()), Editable: view.MayEdit(directory.KindOf(o), answer.GetFile()),
	}
	shown.Locked = o.GetAccount().GetDisabled()
	if o.GetRecipient() != nil {
		shown.Page = recipientLink(o)
	}
	shown.Tasks = usable(r.who.Role, objectTasks(o, answer.GetFile()))
	fieldName := regexp.MustCompile(`^[ -]*\w+:\s`)
	for line := range strings.Lines(text) {
		field := strings.TrimRight(fieldName.FindString(line), ": \n")
		shown.Lines = append(shown.Lines, yamlLine{field, line[len(field):]})
	}
	return &content{title: directory.KeyOf(o).String(), template: "configuration_object", data: shown}, nil
}

func holdsSecret(kind string) bool {
	return kind == directory.KindAccount || kind == directory.KindConsoleUser || kind == directory.KindDKIMKey || kind == directory.KindSRS
}

func requestedObject(r *request) directory.Key {
	return directory.Key{Kind: r.Form.Get("kind"), Name: r.Form.Get("name")}
}

// readObject returns an object without its secrets, and the answer that it came in.
func readObject(r *request, key directory.Key) (*directoryv1.Object, *directoryv1.GetResponse, error) {
	if key.Kind == "" || key.Name == "" {
		return nil, nil, status.Error(codes.InvalidArgument, "The address needs the kind and the name of an object. Choose an object from the list.")
	}
	resp, err := client.Get(r.Context(), pageTimeout, r.conn, &directoryv1.GetRequest{Kind: key.Kind, Name: key.Name})
	if err != nil {
		return nil, nil, err
	}
	if len(resp.GetObjects()) == 0 {
		return nil, nil, status.Errorf(codes.NotFound, "%s does not exist.", key)
	}
	return resp.GetObjects()[0], resp, nil
}

// editableYAML leaves out the GUID and the revision, which a person does not set.
func editableYAML(o *directoryv1.Object) (string, error) {
	o = proto.CloneOf(o)
	o.Metadata.Guid = ""
	o.Metadata.Revision = 0
	var text strings.Builder
	err := document.EncodeYAML(&text, []*directoryv1.Object{o})
	return text.String(), err
}
