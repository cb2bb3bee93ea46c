package tnef

import (
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
)

// The IDs of MAPI properties ([MS-OXPROPS]).
const (
	propMessageClass     = 0x001a
	propBody             = 0x1000
	propRTF              = 0x1009
	propHTML             = 0x1013
	propDisplayName      = 0x3001
	propAttachData       = 0x3701
	propFileName         = 0x3704
	propAttachMethod     = 0x3705
	propLongFileName     = 0x3707
	propMediaType        = 0x370e
	propContentID        = 0x3712
	propInternetCodePage = 0x3fde
	firstNamedProperty   = 0x8000
)

// The types of properties whose values have their length in front.
const (
	typeObject  = 0x000d
	typeString8 = 0x001e
	typeUnicode = 0x001f
	typeBinary  = 0x0102
	multiValued = 0x1000
)

type property struct {
	kind uint16
	data []byte
}

// properties has the single-valued properties of an object, by ID.
type properties map[uint16]property

// read adds a list of properties, and reports whether it was well-formed.
func (p properties) read(list []byte) bool {
	r := &reader{rest: list}
	for n := r.uint32(); n > 0 && !r.short; n-- {
		kind, id := r.uint16(), r.uint16()
		if id >= firstNamedProperty {
			r.take(16) // the GUID of its set, followed by a number or a name
			if r.uint32() == 0 {
				r.take(4)
			} else {
				r.counted()
			}
		}
		size, known := sizeOf(kind &^ multiValued)
		if !known {
			return false
		}
		values := uint32(1)
		if size == 0 || kind&multiValued != 0 {
			values = r.uint32()
		}
		for ; values > 0 && !r.short; values-- {
			v := property{kind, r.take(size)}
			if size == 0 {
				v.data = r.counted()
			}
			if kind&multiValued == 0 && !p.keep(id, v) {
				return false
			}
		}
	}
	return !r.short
}

// keep stores a property that Unpack uses. The others would take more memory than their part of the stream.
func (p properties) keep(id uint16, v property) (ok bool) {
	switch id {
	case propBody, propRTF, propHTML, propAttachData, propAttachMethod, propInternetCodePage:
		p[id] = v
	case propMessageClass, propDisplayName, propFileName, propLongFileName, propMediaType, propContentID:
		p[id] = v
		return len(v.data) <= maxName
	}
	return true
}

// sizeOf returns the padded size of a value of a type, or 0 if each value has its own.
func sizeOf(kind uint16) (size uint32, known bool) {
	switch kind {
	case typeObject, typeString8, typeUnicode, typeBinary:
		return 0, true
	case 0x01, 0x02, 0x03, 0x04, 0x0a, 0x0b: // null, 16 and 32 bits, float, error, boolean
		return 4, true
	case 0x05, 0x06, 0x07, 0x14, 0x40: // double, currency, two kinds of time, 64 bits
		return 8, true
	case 0x48: // GUID
		return 16, true
	}
	return 0, false
}

func (p properties) number(id uint16) uint32 { return (&reader{rest: p[id].data}).uint32() }

// text returns a short string property in UTF-8.
func (p properties) text(id uint16, page uint32) string { return p[id].text(page) }

// decode returns a short string of a Windows code page in UTF-8.
func decode(b []byte, page uint32) string { return property{data: b}.text(page) }

func (v property) text(page uint32) string {
	data, enc := v.encoded(page)
	b, _ := enc.NewDecoder().Bytes(data) // it replaces what is invalid
	return string(b)
}

// utf8 returns a string of any length.
func (v property) utf8(page uint32) Content {
	data, enc := v.encoded(page)
	c, _ := measured(func() io.Reader { return enc.NewDecoder().Reader(bytes.NewReader(data)) }) // it replaces what is invalid
	return c
}

// encoded returns a string without the zeros that end it, and its encoding.
func (v property) encoded(page uint32) ([]byte, encoding.Encoding) {
	if v.kind != typeUnicode {
		enc, _ := htmlindex.Get(charset(page))
		return bytes.TrimRight(v.data, "\x00"), enc
	}
	data := v.data
	for len(data)%2 == 0 && bytes.HasSuffix(data, []byte{0, 0}) {
		data = data[:len(data)-2]
	}
	return data, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
}

// charset returns the name of a code page. One that is not known counts as Western European.
func charset(page uint32) string {
	name := map[uint32]string{932: "shift_jis", 936: "gbk", 949: "euc-kr", 950: "big5", 20866: "koi8-r", 21866: "koi8-u",
		50220: "iso-2022-jp", 51932: "euc-jp", 54936: "gb18030", 65001: "utf-8"}[page]
	for _, name := range []string{name, fmt.Sprint("windows-", page), fmt.Sprint("iso-8859-", page-28590)} {
		if _, err := htmlindex.Get(name); err == nil {
			return name
		}
	}
	return "windows-1252"
}
