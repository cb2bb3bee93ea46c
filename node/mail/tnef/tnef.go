// Package tnef reads the files out of Outlook's winmail.dat, whose format is TNEF ([MS-OXTNEF]). It
// gives either all of them or an error, so that a caller never replaces a part by less than it held.
package tnef

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// File is an attachment, or one form of the message's text.
type File struct {
	// Name has neither a folder nor a control character.
	Name string
	// Type is the media type that the sender gave. It may be empty or malformed.
	Type string
	// ContentID is the name by which the message's HTML refers to the file.
	ContentID string
	Content
}

const (
	signature = 0x223e9f78
	maxFiles  = 1000
	// maxName bounds the octets of a name, a class or a media type, which are held as text.
	maxName = 2048

	messageLevel, attachmentLevel = 1, 2
)

// The IDs of attributes. Their upper half names a type, on which writers disagree, and is left out.
const (
	attOriginalClass   = 0x0006
	attMessageClass    = 0x8008
	attBody            = 0x800c
	attAttachData      = 0x800f
	attAttachTitle     = 0x8010
	attAttachRendering = 0x9002
	attMessageProps    = 0x9003
	attAttachProps     = 0x9005
	attCodePage        = 0x9007
)

var errDamaged = errors.New("it is damaged or cut short")

// object is the message or one attachment.
type object struct {
	attributes map[uint16][]byte
	properties properties
}

// Unpack returns the message's text in each form in which the stream has it, and then the attachments.
// An error says in words why the stream cannot be replaced by ordinary attachments.
func Unpack(stream []byte) ([]File, error) {
	objects, err := parse(stream)
	if err != nil {
		return nil, err
	}
	message := objects[0]
	page := (&reader{rest: message.attributes[attCodePage]}).uint32()
	class := cmp.Or(message.properties.text(propMessageClass, page), decode(message.attributes[attMessageClass], page), "IPM.Note")
	if !strings.EqualFold(class, "IPM.Note") && !strings.EqualFold(class, "IPM.Microsoft Mail.Note") {
		// Invitations, tasks, forms and S/MIME keep their meaning in properties that no attachment can carry.
		return nil, fmt.Errorf("it is an item of the class %.60q, not a plain message", class)
	}
	files, err := message.bodies(page)
	if err != nil {
		return nil, err
	}
	for i, o := range objects[1:] {
		f, err := o.file(page)
		if err != nil {
			return nil, err
		}
		f.Name = cmp.Or(f.Name, fmt.Sprint("attachment-", i+1))
		files = append(files, f)
	}
	return files, nil
}

// parse returns the message, followed by its attachments.
func parse(stream []byte) ([]*object, error) {
	r := &reader{rest: stream}
	if r.uint32() != signature {
		return nil, errors.New("it is not TNEF")
	}
	r.take(2) // the key, which nothing uses
	objects := []*object{{attributes: map[uint16][]byte{}, properties: properties{}}}
	for len(r.rest) > 8 || len(bytes.Trim(r.rest, "\r\n\x00")) > 0 { // some gateways add a line end
		level := r.take(1)
		id := uint16(r.uint32())
		data := r.take(r.uint32())
		sum := r.uint16()
		if r.short {
			return nil, errDamaged
		}
		// Old versions of Outlook wrote wrong checksums for the class.
		isClass := id == attMessageClass || id == attOriginalClass
		if sum != checksum(data) && !isClass {
			return nil, errDamaged
		}
		if id == attAttachRendering {
			if len(objects) > maxFiles {
				return nil, fmt.Errorf("it has more than %d attachments", maxFiles)
			}
			objects = append(objects, &object{attributes: map[uint16][]byte{}, properties: properties{}})
		}
		o := objects[0]
		if level[0] == attachmentLevel && len(objects) > 1 {
			o = objects[len(objects)-1]
		} else if level[0] != messageLevel || id == attAttachData || id == attAttachProps {
			return nil, errDamaged
		}
		if _, twice := o.attributes[id]; twice && (id == attAttachData || id == attBody) {
			return nil, errDamaged
		}
		if !o.keep(id, data) {
			return nil, errDamaged
		}
		if (id == attMessageProps || id == attAttachProps) && !o.properties.read(data) {
			return nil, errDamaged
		}
	}
	if r.short {
		return nil, errDamaged
	}
	return objects, nil
}

// keep stores an attribute that Unpack uses. The others would take more memory than their part of the stream.
func (o *object) keep(id uint16, data []byte) (ok bool) {
	switch id {
	case attBody, attAttachData, attAttachRendering, attCodePage:
		o.attributes[id] = data
	case attMessageClass, attAttachTitle:
		o.attributes[id] = data
		return len(data) <= maxName
	}
	return true
}

func checksum(data []byte) (sum uint16) {
	for _, b := range data {
		sum += uint16(b)
	}
	return sum
}

// bodies returns the text of the message. The part before winmail.dat has it too, but without formatting.
func (o *object) bodies(page uint32) (files []File, err error) {
	text := o.properties[propBody].utf8(page)
	if text.Size == 0 {
		text = property{data: o.attributes[attBody]}.utf8(page)
	}
	if !text.blank() {
		files = append(files, File{Name: "message.txt", Type: "text/plain; charset=utf-8", Content: text})
	}
	if html := o.properties[propHTML]; len(html.data) > 0 {
		f := File{Name: "message.html", Type: "text/html; charset=" + charset(cmp.Or(o.properties.number(propInternetCodePage), page)), Content: plain(html.data)}
		if html.kind != typeBinary {
			f.Type = "text/html; charset=utf-8"
			f.Content = html.utf8(page)
		}
		files = append(files, f)
	}
	if packed := o.properties[propRTF].data; len(packed) > 0 {
		rtf, err := richText(packed)
		if err != nil {
			return nil, err
		}
		files = append(files, File{Name: "message.rtf", Type: "application/rtf", Content: rtf})
	}
	return files, nil
}

// file returns an attachment that is an ordinary file.
func (o *object) file(page uint32) (File, error) {
	const byValue, asFile, macBinary = 1, 1, 1
	p := o.properties
	rendering := &reader{rest: o.attributes[attAttachRendering]}
	kind := rendering.uint16()
	rendering.take(8) // the place and size of its icon
	data, present := o.attributes[attAttachData]
	if v, ok := p[propAttachData]; ok {
		data = v.data
		present = v.kind == typeBinary
	}
	if !present || kind != asFile || rendering.uint32() == macBinary || cmp.Or(p.number(propAttachMethod), byValue) != byValue {
		return File{}, errors.New("an attachment is not a file but an Outlook item, an OLE object or a link")
	}
	name := cmp.Or(p.text(propLongFileName, page), decode(o.attributes[attAttachTitle], page), p.text(propFileName, page), p.text(propDisplayName, page))
	return File{Name: baseName(name), Type: p.text(propMediaType, page), ContentID: p.text(propContentID, page), Content: plain(data)}, nil
}

// baseName keeps a stranger's file name from naming a folder, and within the length that Windows allows.
func baseName(name string) string {
	runes := []rune(name[strings.LastIndexAny(name, `/\`)+1:])
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '_'
		}
		return r
	}, string(runes[max(0, len(runes)-255):]))
}

// reader takes little-endian values from a slice. Past its end it gives zeros and sets short.
type reader struct {
	rest  []byte
	short bool
}

func (r *reader) take(n uint32) (b []byte) {
	if uint64(n) > uint64(len(r.rest)) {
		r.rest, r.short = nil, true
		return make([]byte, 4)
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

func (r *reader) uint16() uint16 { return binary.LittleEndian.Uint16(r.take(2)) }
func (r *reader) uint32() uint32 { return binary.LittleEndian.Uint32(r.take(4)) }

// counted takes a length, that many bytes, and their padding to a multiple of four.
func (r *reader) counted() []byte {
	n := r.uint32()
	b := r.take(n)
	r.take(-n % 4)
	return b
}
