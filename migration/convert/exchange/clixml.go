package exchange

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/textfile"
)

// maxDepth bounds the nesting of elements. Export-Clixml nests about ten deep.
const maxDepth = 200

// element is an element of PowerShell's serialisation format (MS-PSRP section 2.2.5).
type element struct {
	tag, name, refID string
	text             []byte
	children         []*element
}

// child is the first child with one of the tags, or nil.
func (e *element) child(tags ...string) *element {
	for _, c := range e.all() {
		for _, tag := range tags {
			if c.tag == tag {
				return c
			}
		}
	}
	return nil
}

func (e *element) all() []*element {
	if e == nil {
		return nil
	}
	return e.children
}

// clixml is one file. Objects and lists of type names are numbered separately, and each is
// written once and then referred to.
type clixml struct {
	root    *element
	objects map[string]*element
	types   map[string]*element
}

// errOtherForm explains why Clixml is the only form that is read.
var errOtherForm = errors.New("this is not the output of Export-Clixml. Format-List cuts long lists off, Export-Csv leaves them out, " +
	"and ConvertTo-Json flattens inner objects, so a conversion could let other clients relay than Exchange does. " +
	"Export again in the Exchange Management Shell, for example with `Get-ReceiveConnector | Export-Clixml receive.xml`; " +
	"`postroadctl convert exchange --help` has all the commands")

func parseClixml(file []byte) (*clixml, error) {
	if !bytes.HasPrefix(bytes.TrimSpace(textfile.Unmark(file)), []byte("<")) {
		return nil, errOtherForm
	}
	d := xml.NewDecoder(textfile.NewReader(bytes.NewReader(file)))
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // textfile has decoded it
	c := &clixml{objects: map[string]*element{}, types: map[string]*element{}}
	path := []*element{{}}
	for {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("%w; the file is damaged or was cut off, so export and copy it again", err)
		}
		parent := path[len(path)-1]
		switch t := token.(type) {
		case xml.StartElement:
			if len(path) > maxDepth {
				return nil, fmt.Errorf("elements are nested more than %d deep; export again without -Depth", maxDepth)
			}
			e := c.newElement(t)
			parent.children = append(parent.children, e)
			path = append(path, e)
		case xml.EndElement:
			path = path[:len(path)-1]
		case xml.CharData:
			if parent.tag != "BA" && parent.tag != "SS" && len(parent.children) == 0 { // binary copies and encrypted passwords are of no use
				parent.text = append(parent.text, t...)
			}
		}
	}
	switch roots := path[0].children; {
	case len(roots) == 0 || roots[0].tag != "Objs":
		return nil, errOtherForm
	case len(roots) > 1:
		return nil, errors.New("several exports were joined into this file; name each of them as a file of its own")
	}
	c.root = path[0].children[0]
	return c, nil
}

func (c *clixml) newElement(t xml.StartElement) *element {
	e := &element{tag: t.Name.Local}
	for _, a := range t.Attr {
		switch a.Name.Local {
		case "N":
			e.name = unescape(a.Value)
		case "RefId":
			e.refID = a.Value
		}
	}
	switch e.tag {
	case "Obj":
		c.objects[e.refID] = e
	case "TN":
		c.types[e.refID] = e
	}
	return e
}

// follow gives the object that a reference stands for, and any other element as it is.
func (c *clixml) follow(e *element) (*element, error) {
	if e.tag != "Ref" {
		return e, nil
	}
	if target := c.objects[e.refID]; target != nil {
		return target, nil
	}
	return nil, fmt.Errorf("it refers to object %q, which it does not contain; export again instead of editing the file", e.refID)
}

// typeOf is the most specific .NET type of an object.
func (c *clixml) typeOf(e *element) string {
	names := e.child("TN")
	if ref := e.child("TNRef"); ref != nil {
		names = c.types[ref.refID]
	}
	return textOf(names.child("T"))
}

// items are the members of a list, or else the element itself.
func (c *clixml) items(e *element) ([]*element, error) {
	e, err := c.follow(e)
	if err != nil {
		return nil, err
	}
	list := e.child("LST", "IE")
	if list == nil {
		return []*element{e}, nil
	}
	items := make([]*element, len(list.children))
	for i, item := range list.children {
		if items[i], err = c.follow(item); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// exported are the objects of the file, with their properties as text.
func (c *clixml) exported() (objects []*object, err error) {
	for _, top := range c.root.children {
		items, err := c.items(top)
		if err != nil {
			return nil, err
		}
		for _, e := range items {
			if e.tag == "Nil" { // the export of a command that found nothing
				continue
			}
			o := &object{typ: c.typeOf(e), values: map[string][]string{}, used: map[string]bool{}}
			for _, p := range e.child("Props").all() {
				values, err := c.values(p)
				if err != nil {
					return nil, err
				}
				o.properties = append(o.properties, p.name)
				o.values[p.name] = values
			}
			objects = append(objects, o)
		}
	}
	return objects, nil
}

// values are the texts of a property, without empty ones. A credential gives its user name.
func (c *clixml) values(property *element) (values []string, err error) {
	items, err := c.items(property)
	for _, e := range items {
		if e.tag == "Obj" && strings.HasSuffix(c.typeOf(e), ".PSCredential") {
			e = userName(e)
		} else if e.tag == "Obj" {
			e = e.child("ToString", "S", "B")
		}
		if text := textOf(e); text != "" {
			values = append(values, text)
		}
	}
	return values, err
}

func userName(credential *element) *element {
	for _, p := range credential.child("Props").all() {
		if p.name == "UserName" {
			return p
		}
	}
	return nil
}

func textOf(e *element) string {
	if e == nil {
		return ""
	}
	return unescape(string(e.text))
}

var escapes = lazyregexp.New(`(_x[0-9A-Fa-f]{4}_)+`)

// unescape decodes runs of "_xHHHH_", each of which is one unit of UTF-16.
func unescape(s string) string {
	const size = len("_xHHHH_")
	return escapes().ReplaceAllStringFunc(s, func(run string) string {
		var units []uint16
		for ; run != ""; run = run[size:] {
			n, _ := strconv.ParseUint(run[2:size-1], 16, 16) // the pattern has checked it
			units = append(units, uint16(n))
		}
		return string(utf16.Decode(units))
	})
}
