//go:build integration

package setup

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// bareText has lines that begin with a dot. smtplib doubles those dots, and curl does not.
const (
	bareText   = "first\n.second\n.\nlast\n"
	bareLetter = "Subject: bare\n\n" + bareText
)

const smtplibScript = `import smtplib, sys
host, port, to, user, password = sys.argv[1:]
with smtplib.SMTP(host, int(port)) as s:
    if user:
        s.starttls()
        s.login(user, password)
    s.sendmail("ada@example.test", to, sys.stdin.buffer.read())
`

// sendsBareLineFeeds sends a file with the line ends of Unix by smtplib and by curl. It must reach the mailbox on home unchanged.
func (h *host) sendsBareLineFeeds(server *host, port, to string, home *host, user, password string) {
	h.t.Helper()
	h.pipe("X-Client: smtplib\n"+bareLetter, "/usr/bin/python3", "-c", smtplibScript, server.Addr.String(), port, to, user, password).OK(h.t)
	curl := []string{"-sS", fmt.Sprintf("smtp://%s:%s", server.Addr, port), "--mail-from", "ada@example.test", "--mail-rcpt", to, "-T", "-"}
	if user != "" {
		curl = append(curl, "--ssl-reqd", "--insecure", "--user", user+":"+password)
	}
	h.pipe("X-Client: curl\n"+bareLetter, "curl", curl...).OK(h.t)
	mailbox := func() []string { return harness.Maildir(h.t, home.path("/var/lib/postroad/maildir/"+to)) }
	for _, client := range []string{"smtplib", "curl"} {
		harness.Arrives(h.t, time.Minute, mailbox, "X-Client: "+client, "\n\n"+bareText)
	}
}

// pipe runs a program of this machine in the host's network.
func (h *host) pipe(stdin, program string, args ...string) (r harness.Result) {
	h.t.Helper()
	h.Visit(h.t, func() { r = harness.Command(h.t, stdin, harness.Program(h.t, program), args...) })
	return r
}
