package pickup

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
)

// Bound on a pickup file, and on the input of sendmail: a header of 4 MiB and 100,000 addresses, also in X-Envelope. The
// body streams. Beyond the bound, the file goes to the folder "bad", and sendmail fails.
func TestEndlessLineIsNotHeld(t *testing.T) {
	for _, start := range []string{"Subject: ", "To: a@b.test\nno field "} {
		line := strings.NewReader(strings.Repeat("x", 3*maxHeader))
		if _, err := Read(io.MultiReader(strings.NewReader(start), line)); err == nil || errors.Is(err, io.ErrShortBuffer) || line.Len() < maxHeader {
			t.Errorf("%q: %v, with %d octets unread", start, err, line.Len())
		}
	}
}

func TestProgramMayPrintOneLongLine(t *testing.T) {
	line := strings.Repeat("x ", maxHeader)
	e := &mail.Envelope{Recipients: []mail.Recipient{{Address: mail.Address{Local: "a", Domain: "b.test"}}}}
	var file strings.Builder
	if err := Compose(&file, e, 0, "", false, strings.NewReader(line)); err != nil || !strings.HasSuffix(file.String(), "\r\n\r\n"+line+"\r\n") {
		t.Errorf("%v, and the file has %d octets", err, file.Len())
	}
}

// Bound on an envelope file in the replay folder: 16 MiB and 100,000 recipients. Beyond the bound, the pair goes to the
// folder "bad".
func TestAddressesOfAFileAreCounted(t *testing.T) {
	one := codec.EncodeEnvelope(&mail.Envelope{Recipients: make([]mail.Recipient, 1)})
	for _, header := range []string{
		"Bcc: " + strings.Repeat("a,", 1<<20),
		"To: " + strings.Repeat("<a>", 1<<20),
		"X-Envelope: " + base64.StdEncoding.EncodeToString(bytes.Repeat(one, 2<<20/len(one))),
	} {
		if _, err := Read(strings.NewReader(header + "\nFrom: a@b.test\n\n")); !errors.Is(err, errAddresses) {
			t.Errorf("%.20s: %.100v", header, err)
		}
	}
	if _, _, err := readPair([]byte(`{"content": "a.eml", "recipients": [` + strings.Repeat("{},", 1<<18) + `{}]}`)); !errors.Is(err, errAddresses) {
		t.Errorf("a pair: %v", err)
	}
}
