//go:build integration

package signing

import (
	"encoding/base64"
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail/tnef/tneftest"
	"github.com/postroad/postroad/test/e2e/harness"
)

const saveAttachments = `
import email, email.policy, pathlib, sys
for part in email.message_from_binary_file(sys.stdin.buffer, policy=email.policy.strict).walk():
    if part.get_filename():
        pathlib.Path(sys.argv[1], part.get_filename()).write_bytes(part.get_payload(decode=True))
`

// richText shows that Python finds the same files in the delivered message as Debian's tnef in
// winmail.dat, and that the signature covers them.
func richText(t *testing.T, c *harness.Cluster, partner *harness.Postfix, records string) {
	const from, to = "ada@example.test", "known@partner.test"
	send := func(id string, stream []byte) string {
		lines := regexp.MustCompile(`.{1,76}`).ReplaceAllString(base64.StdEncoding.EncodeToString(stream), "$0\r\n")
		harness.Must(t, harness.Send(t, c.Node("inner").SMTP, from, "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n"+harness.Letter(from, to, id,
			"--b\r\n\r\nhello world\r\n--b\r\nContent-Type: application/ms-tnef; name=winmail.dat\r\nContent-Transfer-Encoding: base64\r\n\r\n"+lines+"--b--\r\n"), to))
		return harness.Arrives(t, time.Minute, partner.Known, id)
	}
	harness.Has(t, send("before@id.test", tneftest.Letter()), "winmail.dat")
	c.Apply("kind: MessageFormat\nname: partner\nspec: {domain: partner.test, unpackTnef: true}").OK(t)
	harness.Has(t, c.Ctl("route", "explain", to).OK(t).Stdout, "MessageFormat/partner unpacks")

	got := send("rich@id.test", tneftest.Letter())
	ours := t.TempDir()
	theirs := t.TempDir()
	harness.Has(t, harness.Command(t, got, "/usr/bin/python3", "-c", dkimpy, records).OK(t).Stdout, "[True, True]")
	harness.Command(t, got, "/usr/bin/python3", "-c", saveAttachments, ours).OK(t)
	harness.Command(t, string(tneftest.Letter()), "tnef", "--save-body", "--directory", theirs).OK(t)
	harness.Has(t, harness.Command(t, "", "diff", "-rs", ours, theirs).OK(t).Stdout, "message.rtf", "Invoice 2026-04.pdf", "notes.txt")

	harness.Has(t, send("invitation@id.test", tneftest.Stream("IPM.Schedule.Meeting.Request")), "winmail.dat")
	for id, want := range map[string]string{"rich@id.test": "winmail.dat was unpacked", "invitation@id.test": "not a plain message"} {
		harness.Eventually(t, time.Minute, func() error {
			return harness.Contains(c.Ctl("track", "find", "--message-id", id, "-o", "json").Stdout, want)
		})
	}
}
