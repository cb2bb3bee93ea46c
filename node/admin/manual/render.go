package manual

import (
	"cmp"
	"html/template"
	"io/fs"
	"path"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// Page is a rendered page.
type Page struct {
	Title string
	HTML  template.HTML
}

// Render returns a page without its raw HTML. The error is [fs.ErrNotExist] if the name is no page.
func (m Manual) Render(name string) (Page, error) {
	if path.Ext(name) != ".md" || !m.Has(name) {
		return Page{}, fs.ErrNotExist
	}
	source, err := fs.ReadFile(m.Files, name)
	if err != nil {
		return Page{}, err
	}
	// By default, cells are aligned with style attributes, which the console's content security policy forbids.
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	markdown := goldmark.New(goldmark.WithExtensions(tables))
	document := markdown.Parser().Parse(text.NewReader(source))
	title := ""
	used := anchors{}
	for _, n := range descendants(document) {
		switch n := n.(type) {
		case *ast.Heading:
			heading := plainText(n, source)
			title = cmp.Or(title, heading)
			n.SetAttributeString("id", used.add(heading))
		case *ast.Link:
			if !isExternal(string(n.Destination)) {
				m.relink(n, &n.Destination, name)
			}
		case *ast.Image:
			m.relink(n, &n.Destination, name)
		}
	}
	var b strings.Builder
	err = markdown.Renderer().Render(&b, source, document)
	return Page{title, template.HTML(b.String())}, err
}

func isExternal(destination string) bool {
	return strings.HasPrefix(destination, "https://") || strings.HasPrefix(destination, "http://")
}

// relink points a link or a picture of a page at the console. If its file is not in the manual, only its text stays.
func (m Manual) relink(n ast.Node, destination *[]byte, page string) {
	file, anchor, _ := strings.Cut(string(*destination), "#")
	target := path.Join(path.Dir(page), cmp.Or(file, path.Base(page)))
	if m.Has(target) {
		*destination = []byte(address(target, anchor))
		return
	}
	parent := n.Parent()
	for n.HasChildren() {
		parent.InsertBefore(parent, n, n.FirstChild())
	}
	parent.RemoveChild(parent, n)
}

// descendants returns a list, so that the caller can change the tree while it goes through the nodes.
func descendants(root ast.Node) (all []ast.Node) {
	_ = ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // only this function could fail
		if entering {
			all = append(all, n)
		}
		return ast.WalkContinue, nil
	})
	return all
}

func plainText(root ast.Node, source []byte) string {
	var b strings.Builder
	for _, n := range descendants(root) {
		if t, ok := n.(*ast.Text); ok {
			b.Write(t.Value(source))
		}
	}
	return b.String()
}
