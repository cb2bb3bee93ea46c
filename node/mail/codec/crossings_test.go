package codec_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
)

type crossing struct{ hop, takeover, redirect string }

// crossings reads the rows of testdata/crossings.md, by the fields that they name.
func crossings(t *testing.T) map[string]crossing {
	page, err := os.ReadFile("testdata/crossings.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]crossing{}
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(line, " | ")
		if len(cells) < 6 || !strings.HasPrefix(cells[1], "`") {
			continue
		}
		for name := range strings.FieldsSeq(strings.ReplaceAll(cells[1], "`", "")) {
			rows[name] = crossing{cells[2], cells[3], cells[4]}
		}
	}
	return rows
}

// Every field of an envelope and of a place in a queue has a row. The rows of the envelope agree
// with the passport, the spool and the envelope of a redirect.
func TestCrossingsAreCompleteAndTrue(t *testing.T) {
	rows := crossings(t)
	for prefix, typ := range map[string]reflect.Type{
		"": reflect.TypeFor[mail.Envelope](), "Tag.": reflect.TypeFor[ondisk.Tag](), "Key.": reflect.TypeFor[ondisk.Key](),
	} {
		for i := range typ.NumField() {
			name := prefix + typ.Field(i).Name
			if row, ok := rows[name]; !ok {
				t.Errorf("%s has no row in testdata/crossings.md: decide what it crosses", name)
			} else if prefix == "" {
				checkCrossing(t, name, row)
			}
			delete(rows, name)
		}
	}
	for name := range rows {
		t.Errorf("%s has a row, but is no field", name)
	}
}

func checkCrossing(t *testing.T, name string, row crossing) {
	if inPassport := local[name] == "" && inSMTP[name] == ""; (row.hop == "yes") != inPassport || (row.hop == "SMTP") != (inSMTP[name] != "") {
		t.Errorf("%s: the hop is not %q", name, row.hop)
	}
	if (row.takeover == "no") != (notStored[name] != "") {
		t.Errorf("%s: the takeover is not %q", name, row.takeover)
	}
	before := &mail.Envelope{FromNode: mail.GUID{1}}
	field := reflect.ValueOf(before).Elem().FieldByName(name)
	fill(t, field, name)
	to := mail.Address{Local: "a", Domain: "example.test"}
	after, err := codec.DecodeEnvelope(codec.EncodeEnvelope(mailrule.Redirection(before, mail.Target{Address: to}, to)))
	if err != nil {
		t.Fatal(err)
	}
	got := reflect.ValueOf(after).Elem().FieldByName(name)
	if row.redirect == "yes" && !reflect.DeepEqual(got.Interface(), field.Interface()) || row.redirect == "no" && !got.IsZero() {
		t.Errorf("%s: the redirect is not %q", name, row.redirect)
	}
}
