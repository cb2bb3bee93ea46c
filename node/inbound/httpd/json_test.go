package httpd

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

func TestBase64InLinesOfAnyLength(t *testing.T) {
	encodings := []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding}
	for size := range 240 {
		file := bytes.Repeat([]byte{0xfb, 0xff, byte(size)}, size)[:size]
		for _, encoding := range encodings {
			for _, lineEnd := range []string{`\n`, `\r\n`, "\n", "\r\n", `\r` + "\n"} {
				var text string
				for line := range slices.Chunk(encoding.AppendEncode(nil, file), 76) {
					text += string(line) + lineEnd
				}
				req, err := parseJSON([]byte(`{"raw":"` + text + `","attachments":[{"content":"` + text + `"}]}`))
				if err != nil || !bytes.Equal(req.GetRaw(), file) || !bytes.Equal(req.GetAttachments()[0].GetContent(), file) {
					t.Fatalf("%d bytes as %q: got %v, %v", size, text, req, err)
				}
			}
		}
	}
}

var wrongJSON = map[string]string{
	``:                                     "body: must be a JSON object with some of the fields from, to, cc",
	`[{}]`:                                 "body: must be a JSON object",
	`from=a@x.test`:                        "not the character 'f'",
	"\xff\xfe{\x00":                        "body: is UTF-16, must be UTF-8",
	`{}{}`:                                 "body: has more text after",
	`{'from':'a'}`:                         "body: must go on with the name of a field in double quotation marks",
	`{"from" "a"}`:                         "from: the name must be followed by a colon",
	`{"from":"a",}`:                        "from: is followed by a comma",
	`{"from":"a"`:                          "from: must be followed by a comma or }, not by the end of the body",
	`{"from":"a`:                           "from: has a string without its closing",
	`{"from":{"email":"a@x.test"}}`:        "from: must be a string in double quotation marks, not an object",
	`{"to":{"email":"b@x.test"}}`:          `to: must be a string, or a list of strings like ["ada@example.com"], not an object`,
	`{"to":["b@x.test",null]}`:             "to[1]: must be a string in double quotation marks, not null",
	`{"to":["b@x.test",]}`:                 "to[0]: is followed by a comma",
	`{"replyTo":[],"reply_to":[]}`:         "reply_to: is given twice",
	`{"Subject":"a"}`:                      "Subject: is an unknown field; choose among from, to,",
	`{"\u001b[2J":"a"}`:                    `"\x1b[2J": is an unknown field`,
	`{"subject":1001}`:                     "subject: must be a string in double quotation marks, not a number",
	"{\"subject\":\"caf\xe9\"}":            "subject: has text that is not UTF-8",
	`{"subject":"\ud83d"}`:                 "subject: has half of a surrogate pair",
	"{\"text\":\"a\nb\"}":                  "text: has a literal line break",
	`{"text":"C:\Users"}`:                  "text: has a backslash",
	`{"html":"<a href="x">"}`:              `html: must be followed by a comma or }, not by the character 'x'; inside a string, write a quotation mark as \"`,
	`{"headers":["X-A: 1"]}`:               "headers: must be an object of strings",
	`{"headers":{"X-A":true}}`:             "headers.X-A: must be a string in double quotation marks, not true",
	`{"headers":{"X-A":"1","X-A":"2"}}`:    "headers.X-A: is given twice",
	`{"attachments":{"filename":"a"}}`:     "attachments: must be a list of objects",
	`{"attachments":["a.pdf"]}`:            "attachments[0]: must be a JSON object with some of the fields filename, contentType, content, contentId",
	`{"attachments":[{},{"name":"a"}]}`:    "attachments[1].name: is an unknown field; choose among filename,",
	`{"attachments":[{"content":[1,2]}]}`:  "attachments[0].content: must be a string of base64, not a list",
	`{"attachments":[{"content":"YQ o"}]}`: "attachments[0].content: must be base64, but is damaged or cut off at character 3",
	`{"raw":"data:text/plain;base64,YQ"}`:  "raw: must be base64",
	`{"raw":"YQ==YQ=="}`:                   "raw: must be base64",
	"{\"raw\":\"YWJj\\\nnWJj\"}":           "raw: has a backslash",
	`{"raw":"YWJjZ"}`:                      "raw: must be base64",
}

func TestErrorsOfJSONNameTheField(t *testing.T) {
	for text, want := range wrongJSON {
		if _, err := parseJSON([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

// A field of another kind needs a case in jsonReader.
func TestJSONReaderKnowsEveryField(t *testing.T) {
	const text = `{"from":"a","to":["b"],"cc":["c"],"bcc":["d"],"replyTo":["e"],"envelopeFrom":"f","subject":"g","text":"h","html":"i",
		"headers":{"j":"k"},"attachments":[{"filename":"l","contentType":"m","content":"bg==","contentId":"o"}],"raw":"cA==",
		"metadata":{"p":"q"}}`
	req, err := parseJSON([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []proto.Message{req, req.GetAttachments()[0]} {
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			if !m.ProtoReflect().Has(fields.Get(i)) {
				t.Errorf("%s is not read", fields.Get(i).FullName())
			}
		}
	}
}

// protojson is the oracle. The only further texts that parseJSON may take have line breaks in base64, or
// one string in place of a list.
func FuzzJSONLikeProtojson(f *testing.F) {
	for text := range wrongJSON {
		f.Add(text)
	}
	f.Add(` { "from" : null, "reply_to" : [ ] , "headers" : { "" : "\"\\\/\b\f\n\r\t\u00e9\ud83d\ude00é" } } `)
	f.Add(`{"attachments":[{"content":"-_8","content_id":""},{"content":"YQ==\r\n\r\n"}],"raw":""}`)
	f.Fuzz(func(t *testing.T, text string) {
		got, err := parseJSON([]byte(text))
		want := &submissionv1.SendRequest{}
		wantErr := protojson.Unmarshal([]byte(strings.TrimPrefix(text, byteOrderMark)), want)
		mayHaveLines := strings.ContainsAny(text, "\\\r\n") && (strings.Contains(text, "raw") || got.GetAttachments() != nil || got.GetRaw() != nil)
		mayLackList := slices.Contains([]int{len(got.GetTo()), len(got.GetCc()), len(got.GetBcc()), len(got.GetReplyTo())}, 1)
		switch {
		case wantErr == nil && (err != nil || !proto.Equal(got, want)):
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		case wantErr != nil && err == nil && !mayHaveLines && !mayLackList:
			t.Errorf("%q: got %v, want %v", text, got, wantErr)
		}
	})
}
