package standin

import (
	"encoding/json"
	"fmt"
	"net/mail"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// HeaderReader finds From and the recipients in a message, and returns its content without Bcc.
type HeaderReader func(content string) (Message, error)

// withoutBcc removes the field as Exchange does before it delivers a message.
func withoutBcc(content string) string {
	end := len(content)
	if at := regexp.MustCompile(`\n\r?\n`).FindStringIndex(content); at != nil {
		end = at[0] + 1
	}
	return regexp.MustCompile(`(?im)^bcc:.*\n([ \t].*\n)*`).ReplaceAllString(content[:end], "") + content[end:]
}

// ReadWithGo is a [HeaderReader] for tests that may start no other program.
func ReadWithGo(content string) (m Message, _ error) {
	parsed, err := mail.ReadMessage(strings.NewReader(content))
	if err != nil {
		return m, err
	}
	if from, err := mail.ParseAddress(parsed.Header.Get("From")); err == nil {
		m.From = from.Address
	}
	for _, value := range slices.Concat(parsed.Header["To"], parsed.Header["Cc"], parsed.Header["Bcc"]) {
		list, err := mail.ParseAddressList(value)
		if err != nil {
			return m, err
		}
		for _, a := range list {
			m.To = append(m.To, a.Address)
		}
	}
	m.Content = withoutBcc(content)
	return m, nil
}

// pythonReader answers each line of JSON with another. It takes recipients from every field in which any mail program looks for
// them. Python has two parsers for addresses, which share no code, and both must agree.
const pythonReader = `
import base64, email, email.policy, email.utils, json, sys
FIELDS = ("to", "cc", "bcc", "resent-to", "resent-cc", "resent-bcc", "apparently-to")
def plain(address):
    local, _, domain = address.rpartition("@")
    return email.utils.unquote(local) + "@" + domain
def older(raw, names):
    m = email.message_from_bytes(raw)
    return [plain(a) for name in names for _, a in email.utils.getaddresses([str(v).replace("\r\n", "") for v in m.get_all(name, [])]) if a]
def newer(raw, names):
    m = email.message_from_bytes(raw, policy=email.policy.default)
    return [a.username + "@" + a.domain for name in names for v in m.get_all(name, []) for a in v.addresses]
for line in sys.stdin:
    raw = base64.b64decode(json.loads(line))
    try:
        answer = {"From": "".join(older(raw, ["from"])[:1]), "To": newer(raw, FIELDS)}
        if answer["To"] != older(raw, FIELDS):
            raise ValueError("one parser reads %r, and the other %r" % (answer["To"], older(raw, FIELDS)))
    except Exception as e:
        answer = {"Error": repr(e)}
    print(json.dumps(answer), flush=True)
`

// ReadWithPython returns a [HeaderReader] that asks Python's package email, which runs until the test ends.
func ReadWithPython(t testing.TB) HeaderReader {
	cmd := exec.Command("/usr/bin/python3", "-c", pythonReader)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	var mu sync.Mutex
	questions, answers := json.NewEncoder(in), json.NewDecoder(out)
	return func(content string) (Message, error) {
		mu.Lock()
		defer mu.Unlock()
		var answer struct {
			Message
			Error string
		}
		const longestHeader = 1 << 20
		err := questions.Encode([]byte(content[:min(len(content), longestHeader)]))
		if err == nil {
			err = answers.Decode(&answer)
		}
		if answer.Error != "" {
			err = fmt.Errorf("the header cannot be read: %s", answer.Error)
		}
		answer.Content = withoutBcc(content)
		return answer.Message, err
	}
}
