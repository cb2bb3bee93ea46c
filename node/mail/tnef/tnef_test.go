package tnef

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	dat "github.com/postroad/postroad/node/mail/tnef/tneftest"
)

func note(attributes ...[]byte) []byte { return dat.Stream("IPM.Note", attributes...) }

func data(t *testing.T, f File) []byte {
	b, err := io.ReadAll(f.Open())
	if err != nil || int64(len(b)) != f.Size {
		t.Fatalf("%s has %d of %d bytes: %v", f.Name, len(b), f.Size, err)
	}
	return b
}

func TestUnpack(t *testing.T) {
	guid := make([]byte, 16)
	flipped := dat.PackedRTF()
	flipped[20] ^= 1
	for name, c := range map[string]struct {
		stream []byte
		want   string // the files, or a part of the error
	}{
		"letter":                    {dat.Letter(), fmt.Sprintf("message.rtf|application/rtf||%s;Invoice 2026-04.pdf|||%%PDF-1.4\n\x00\xff\r\n;notes.txt|||one\r\ntwo;", dat.RTF)},
		"line end after the stream": {append(note(dat.Attachment("a", "b")), "\r\n"...), "a|||b;"},
		"empty file without a name": {note(dat.Attachment("", "")), "attachment-1|||;"},
		"name in the code page":     {note(dat.Attachment("Gr\xfc\xdfe", "x")), "Grüße|||x;"},
		"another code page":         {note(dat.Attribute(1, 0x69007, dat.Words(932, 0)), dat.Attachment("\x95\x5c.xls", "x")), "表.xls|||x;"},
		"folders and line ends":     {note(dat.Attachment("", "x", dat.Text(0x3707, "..\\../a\r\nBcc: b"))), "a__Bcc: b|||x;"},
		"picture in HTML": {note(dat.Properties(dat.Value(0x10130102, []byte("<img>")), dat.Words(0x3fde0003, 28592)),
			dat.Attachment("a", "x", dat.Text(0x370e, "image/png"), dat.Text(0x3712, "a@b"))), "message.html|text/html; charset=iso-8859-2||<img>;a|image/png|a@b|x;"},
		"plain text": {note(dat.Attribute(1, 0x2800c, []byte("K\xf6ln\x00"))), "message.txt|text/plain; charset=utf-8||Köln;"},
		"named and multi-valued properties": {note(dat.Attachment("a", "x", slices.Concat(dat.Words(0x80000003), guid, dat.Words(0, 0x8510, 7)),
			slices.Concat(dat.Words(0x8001101e), guid, dat.Words(1, 2, 'k', 2, 1, 0, 5, 0, 0)), dat.Words(0x12341040, 2, 0, 0, 0, 0), dat.Text(0x3707, "b"))), "b|||x;"},

		"invitation":         {dat.Stream("IPM.Microsoft Schedule.MtgReq"), "not a plain message"},
		"S/MIME":             {note(dat.Properties(dat.Text(0x1a, "IPM.Note.SMIME.MultipartSigned"))), "not a plain message"},
		"attached message":   {note(dat.Attachment("a", "x"), dat.Attachment("b", "", dat.Value(0x3701000d, guid))), "an Outlook item"},
		"link":               {note(dat.Attachment("a", "", dat.Words(0x37050003, 7))), "a link"},
		"data without start": {note(dat.Attribute(2, 0x6800f, []byte("x"))), "damaged"},
		"data twice":         {note(dat.Attachment("a", "x"), dat.Attribute(2, 0x6800f, []byte("y"))), "damaged"},
		"wrong checksum":     {bytes.Replace(dat.Letter(), []byte("two"), []byte("too"), 1), "damaged"},
		"wrong CRC":          {note(dat.Properties(dat.Value(0x10090102, flipped))), "damaged"},
		"unknown type":       {note(dat.Properties(dat.Words(0x123400fe, 0))), "damaged"},
		"huge count":         {note(dat.Properties(dat.Words(0x12341003, 1<<32-1))), "damaged"},
		"too many files":     {note(bytes.Repeat(dat.Attachment("a", "x"), maxFiles+1)), "more than 1000"},
		"endless name":       {note(dat.Attachment("a", "x", dat.Text(0x3707, strings.Repeat("n", maxName)))), "damaged"},
		"something else":     {[]byte("PK\x03\x04"), "not TNEF"},
	} {
		files, err := Unpack(c.stream)
		var got string
		for _, f := range files {
			got += fmt.Sprintf("%s|%s|%s|%s;", f.Name, f.Type, f.ContentID, data(t, f))
		}
		if err == nil && got != c.want || err != nil && (files != nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, c.want)
		}
	}
}

// TNEF has no mark of its end, so a cut between two attributes cannot be seen. No cut may shorten a file.
func TestCutStreamGivesNoPartOfAFile(t *testing.T) {
	letter := dat.Letter()
	whole, _ := Unpack(letter)
	for n := range letter {
		files, _ := Unpack(letter[:n])
		for i, f := range files {
			if !bytes.Equal(data(t, f), data(t, whole[i])) {
				t.Fatalf("cut at %d, file %d is %q", n, i, data(t, f))
			}
		}
	}
}

// FuzzUnpack also wraps its input, so that checksums do not keep the fuzzer from the inner parsers.
func FuzzUnpack(f *testing.F) {
	f.Add(dat.Letter())
	f.Add(dat.PackedRTF())
	f.Add(append(dat.Words(2, 0x37050003, 1), dat.Text(0x3707, "name")...))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, stream := range [][]byte{b, note(dat.Attribute(1, 0x69003, b)), note(dat.Properties(dat.Value(0x10090102, b))),
			note(dat.Attachment("a", "x"), dat.Attribute(2, 0x69005, b))} {
			files, _ := Unpack(stream)
			for _, file := range files {
				if file.Name == "" || strings.ContainsAny(file.Name, "/\\\r\n\x00") || len(data(t, file)) > 9*len(stream) {
					t.Fatalf("the file %q has %d bytes", file.Name, file.Size)
				}
			}
		}
	})
}
