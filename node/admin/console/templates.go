package console

import (
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"strings"
	"sync"
	"unicode"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/draw"
	"github.com/postroad/postroad/node/admin/manual"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
)

// templates holds one set for each page. Every set has the parts in templates/parts/ too.
// Together the sets would take half of an idle node's heap, so each is parsed at its first use.
type templates struct {
	frame *template.Template
	pages map[string]func() (*template.Template, error)
}

func loadTemplates(files fs.FS, a assets, m manual.Manual) (t templates, err error) {
	functions := template.FuncMap{"asset": a.address, "link": link, "state": newState, "heading": heading, "table": plainTable,
		"manual": m.Linked, "explanation": manual.CheckAddress, "pattern": draw.Pattern, "candidateReason": view.CandidateReason}
	const parts = "templates/parts/*.html"
	if t.frame, err = template.New("").Funcs(functions).ParseFS(files, parts); err != nil {
		return t, err
	}
	names, err := fs.Glob(files, "templates/*.html")
	if err != nil {
		return t, err
	}
	t.pages = map[string]func() (*template.Template, error){}
	for _, name := range names {
		t.pages[strings.TrimSuffix(path.Base(name), ".html")] = sync.OnceValues(func() (*template.Template, error) {
			// The frame cannot be cloned once it has been executed.
			return template.New("").Funcs(functions).ParseFS(files, parts, name)
		})
	}
	return t, nil
}

func (t templates) execute(c *content, r *request) (template.HTML, error) {
	load, ok := t.pages[c.template]
	if !ok {
		return "", fmt.Errorf("the template %q does not exist", c.template)
	}
	set, err := load()
	if err != nil {
		return "", err
	}
	var b strings.Builder
	err = set.ExecuteTemplate(&b, c.template+".html", scene{c.title, c.data, c.missing, r.who.Role, r.URL})
	if page := b.String(); err == nil && strings.Contains(page, syntax.Hidden) && !strings.Contains(page, `class="note why-hidden"`) {
		err = set.ExecuteTemplate(&b, "why-hidden", !r.who.Role.Includes(trust.RoleAdmin))
	}
	return template.HTML(strings.Map(legible, b.String())), err
}

// legible replaces the characters with which a stranger could hide text or change its order.
func legible(r rune) rune {
	if unicode.Is(unicode.Bidi_Control, r) || unicode.IsControl(r) && !unicode.IsSpace(r) {
		return unicode.ReplacementChar
	}
	return r
}

// The levels of a [state]. Each has a colour and a shape of its own.
const (
	good    = view.Good
	warning = view.Warning
	bad     = view.Bad
	idle    = view.Idle
)

// state is the data of the part "state".
type state struct{ Level, Word string }

func newState(level, word string) state { return state{level, word} }

// heading turns the name of a terminal's column, such as "NEXT HOP", into "Next hop".
func heading(column string) string {
	words := strings.Fields(column)
	for i, w := range words {
		switch {
		case strings.Contains(" ID EHLO SMTP TLS DNS IP MX DKIM CPU PID GUID ", " "+w+" "):
		case i == 0:
			words[i] = w[:1] + strings.ToLower(w[1:])
		default:
			words[i] = strings.ToLower(w)
		}
	}
	return strings.Join(words, " ")
}

// table is the data of the part "table".
type table struct {
	Columns []column
	Rows    []row
	Notes   []string
}

type column struct {
	view.Column
	// Link sorts by this column, and Sorted is "ascending" or "descending" if it does so now.
	Link, Sorted string
}

type row struct {
	// ID is unique in the page and keeps the row's element while other rows come and go.
	ID    string
	Cells []cell
}

type cell struct {
	Text   string
	Link   string
	Level  string // shows the text as a state
	Wide   bool
	Number bool
}

// plainTable converts a table of the command line. A page may then add links and levels.
func plainTable(v view.Table) table {
	t := table{Notes: v.Notes}
	for _, c := range v.Columns {
		t.Columns = append(t.Columns, column{Column: c})
	}
	for _, texts := range v.Rows {
		cells := make([]cell, len(v.Columns))
		for i := range cells {
			cells[i].Wide = v.Columns[i].Wide
			if i < len(texts) {
				cells[i].Text = texts[i]
			}
		}
		t.Rows = append(t.Rows, row{Cells: cells})
	}
	return t
}
