package recode

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/emersion/go-message"

	dat "github.com/postroad/postroad/node/mail/tnef/tneftest"
)

type stored string

func (s stored) Open() (io.ReadCloser, error) { return opener(string(s))() }
func (s stored) Size() int64                  { return int64(len(s)) }

func winmail(stream []byte) string {
	var part strings.Builder
	part.WriteString("Content-Type: application/ms-tnef; name=\"winmail.dat\"\r\nContent-Transfer-Encoding: base64\r\n\r\n")
	for line := range slices.Chunk(stream, 57) {
		part.WriteString(base64.StdEncoding.EncodeToString(line) + "\r\n")
	}
	return part.String()
}

func among(subtype string, parts ...string) string {
	return "Content-Type: multipart/" + subtype + "; boundary=b\r\n\r\n--b\r\n" + strings.Join(parts, "\r\n--b\r\n") + "\r\n--b--\r\n"
}

func unpacked(t *testing.T, in string) (*Unpacked, string) {
	u, err := Unpack(stored(in), func(int64) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	r, _ := u.Open()
	out, err := io.ReadAll(r)
	if err != nil || int64(len(out)) != u.Size() || u.Parts == 0 && string(out) != in {
		t.Fatalf("read %d of %d octets (%v), with %d parts unpacked", len(out), u.Size(), err, u.Parts)
	}
	return u, string(out)
}

// Bound on what winmail.dat becomes: 100 parts of a message, 1,000 files in each, and 32 MiB of files in all. Beyond the
// bound, the part is delivered unchanged.
func TestUnpack(t *testing.T) {
	letter := winmail(dat.Letter())
	files := fmt.Sprintf("message.rtf=%s;Invoice 2026-04.pdf=%%PDF-1.4\n\x00\xff\r\n;notes.txt=one\r\ntwo;", dat.RTF)
	long := strings.Repeat("\U0001F4E7", 100)
	hostile := dat.Attachment("", "x", dat.Text(0x3707, long), dat.Text(0x370e, "multipart/mixed; boundary=x"), dat.Text(0x3712, "a\r\n\r\nb"))
	for name, c := range map[string]struct{ in, leaves, kept string }{
		"beside the text":    {in: among("mixed", "\r\nhello", letter, "\r\nfooter"), leaves: "=hello;" + files + "=footer;"},
		"the whole message":  {in: "Subject: s\r\n" + letter, leaves: files},
		"only named":         {in: strings.Replace(letter, "ms-tnef", "octet-stream", 1), leaves: files},
		"binary":             {in: "Content-Type: application/ms-tnef\r\nContent-Transfer-Encoding: binary\r\n\r\n" + string(dat.Letter()), leaves: files},
		"two, and one bad":   {in: among("mixed", letter, "Content-Type: application/ms-tnef\r\n\r\nx", letter), leaves: files + "=x;" + files, kept: "not TNEF"},
		"nothing inside":     {in: among("mixed", "\r\nhello", winmail(dat.Stream("IPM.Note"))), leaves: "=hello;=\r\n;"},
		"a stranger's texts": {in: winmail(dat.Stream("IPM.Note", hostile)), leaves: long[:4*80] + "=x;"},
		"cut short":          {in: among("mixed", letter[:len(letter)-40]), kept: "damaged"},
		"too large":          {in: letter + strings.Repeat(strings.Repeat("A", 76)+"\r\n", 620_000), kept: "larger than 32 MiB"},
		"too many": {in: among("mixed", slices.Repeat([]string{letter}, maxTNEFParts+1)...), kept: "more than 100",
			leaves: strings.Repeat(files, maxTNEFParts) + "=" + string(dat.Letter()) + ";"},
		"bad base64, then a good one": {in: among("mixed", "Content-Type: application/ms-tnef\r\nContent-Transfer-Encoding: base64\r\n\r\n=", letter), leaves: "=;" + files, kept: "encoding is damaged"},
		"grows too large":             {in: winmail(dat.Stream("IPM.Note", dat.Properties(dat.Value(0x10090102, dat.GrowingRTF(33<<20))))), kept: "too large"},
		"DKIM":                        {in: "DKIM-Signature: v=1\r\n" + among("mixed", letter), kept: "signed"},
		"S/MIME":                      {in: among("signed", letter, "\r\nsignature"), kept: "signed"},
		"bounce":                      {in: among("report", "Content-Type: message/rfc822\r\n\r\n"+letter), kept: "report"},
		"bad header":                  {in: among("mixed", letter, strings.Repeat("x", maxLine)), kept: "too long"},
		"only a bad header":           {in: among("mixed", strings.Repeat("x", maxLine))},
		"ordinary mail":               {in: among("mixed", "\r\nhello")},
	} {
		t.Run(name, func(t *testing.T) {
			u, out := unpacked(t, c.in)
			if !strings.Contains(u.Kept, c.kept) || (u.Kept == "") != (c.kept == "") || (u.Parts == 0) != (c.leaves == "") {
				t.Fatalf("%d parts are unpacked, and one is kept because %q", u.Parts, u.Kept)
			}
			if u.Parts == 0 {
				return
			}
			var leaves string
			m, err := message.Read(strings.NewReader(out))
			if err == nil {
				err = m.Walk(func(_ []int, e *message.Entity, err error) error {
					if typ, _, _ := e.Header.ContentType(); !strings.HasPrefix(typ, "multipart/") {
						_, params, _ := e.Header.ContentDisposition()
						body, _ := io.ReadAll(e.Body)
						leaves += fmt.Sprintf("%s=%s;", params["filename"], body)
					}
					return err
				})
			}
			if p, _ := Survey(opener(out), SevenBit); err != nil || leaves != c.leaves || p.Changed {
				t.Errorf("got %q (%v), want %q in 7 bits:\n%s", leaves, err, c.leaves, out)
			}
		})
	}
}

// All that is ever allocated is counted, which is more than what is held at a time.
//
// Bound on the memory for winmail.dat: the stream, without its transfer encoding. Above 128 KiB it is claimed from the share
// for accepted mail. Beyond the bound, the mail waits for memory.
func TestUnpackingTakesTheMemoryThatItReserves(t *testing.T) {
	var unused []byte
	for id := range uint32(0x3000) {
		unused = append(unused, dat.Words((0x4000+id)<<16|3, 0)...)
	}
	crowded := append(dat.Attachment("a", "x"), dat.Attribute(2, 0x69005, append(dat.Words(0x3000), unused...))...)
	for name, attributes := range map[string][]byte{
		"rich text":          dat.Properties(dat.Value(0x10090102, dat.GrowingRTF(31<<20))),
		"text that triples":  dat.Attribute(1, 0x2800c, bytes.Repeat([]byte{0x80}, 4<<20)),
		"useless properties": bytes.Repeat(crowded, 40),
	} {
		in := stored("Content-Type: application/ms-tnef\r\n\r\n" + string(dat.Stream("IPM.Note", attributes)))
		var before, after runtime.MemStats
		var reserved int64
		runtime.ReadMemStats(&before)
		u, err := Unpack(in, func(octets int64) error { reserved += octets; return nil })
		if err != nil || u.Parts != 1 {
			t.Fatalf("%s: %v, %s", name, err, u.Kept)
		}
		r, _ := u.Open()
		if n, err := io.Copy(io.Discard, r); err != nil || n != u.Size() {
			t.Errorf("%s: read %d of %d octets: %v", name, n, u.Size(), err)
		}
		runtime.ReadMemStats(&after)
		if took := int64(after.TotalAlloc - before.TotalAlloc); reserved > in.Size() || took > reserved+2<<20 {
			t.Errorf("%s: %d octets reserved %d and took %d", name, in.Size(), reserved, took)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(among("mixed", "\r\nhello", winmail(dat.Letter())))
	f.Fuzz(func(t *testing.T, in string) { unpacked(t, in) })
}
