//go:build integration

package printers

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// iisLog is one message of a client that the guide's relay networks lack. IIS passed it on to the given address.
const iisLog = `#Fields: date time c-ip cs-username s-port cs-method cs-uri-query sc-status cs-bytes
2026-05-04 08:00:01 10.4.0.7 MFP 0 MAIL +FROM:<scanner> 250 20
2026-05-04 08:00:01 10.4.0.7 MFP 0 RCPT +TO:<pat@partner.example> 250 30
2026-05-04 08:00:01 10.4.0.7 MFP 0 DATA +<1@OLD> 250 1399
2026-05-04 08:00:02 %[1]s OutboundConnectionCommand 25 MAIL FROM:<scanner> 0 0
2026-05-04 08:00:02 %[1]s OutboundConnectionCommand 25 RCPT TO:<pat@partner.example> 0 0
`

func TestMoveFromIIS(t *testing.T) {
	t.Parallel()
	guide := readGuide(t, "move-from-iis.md")
	s := newSite(t)
	smartHost := standin.Microsoft365Connector("example.com")
	smartHost.Host = "mail.example.com"
	smartHost.ListedAddress = true
	mailHost := s.host(smartHost.Host)
	listener, err := mailHost.Listen(t.Context(), "tcp", ":25")
	harness.Must(t, err)
	smartHost.Serve(t, listener, s.authority)
	s.network.Start()
	arrives := func(from, to string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			if !slices.ContainsFunc(smartHost.Accepted(), func(m standin.Message) bool { return m.From == from && slices.Contains(m.To, to) }) {
				return fmt.Errorf("the smart host has no message from %s to %s; its refusals are %v", from, to, smartHost.Refusals())
			}
			return nil
		})
	}

	harness.Has(t, s.start(t, guide["2. Set up the relay"].commands[0]), "Connected to mail.example.com", "!WARNING")
	s.follow(t, guide["3. Copy the other settings"].commands)
	checkFieldsOfTheTabs(t, s)

	t.Log("the replay finds a device that the relay list lacks")
	find := guide["4. Find the clients"].commands
	s.write(t, "/tmp/SMTPSVC1/ex260504.log", fmt.Sprintf(iisLog, mailHost.Addr))
	harness.Has(t, s.prints(t, find[0])(), "Different: 1", "10.4.0.7", "may not relay")
	s.follow(t, find[1:])
	harness.Shows(t, time.Minute, s.prints(t, find[0]), "The same: 1. Different: 0")
	s.write(t, "/tmp/SMTPSVC1/ex260503.log", "#Fields: time c-ip cs-method cs-uri-stem sc-status\n08:00:01 10.5.0.9 DATA - 250\n")
	harness.Has(t, s.prints(t, find[0])(), "Different: 0", "CLIENTS WITHOUT RECIPIENTS", "10.5.0.9")

	t.Log("a file for the pickup folder of IIS keeps its envelope")
	const dropped = "/var/lib/postroad/pickup/from-iis"
	s.write(t, dropped, "x-sender: erp@example.com\r\nx-receiver: "+early+"\r\nFrom: erp@example.com\r\nTo: "+pat+"\r\n\r\nhello\r\n")
	harness.Must(t, os.Rename(s.root+dropped, s.root+dropped+".eml"))
	arrives("erp@example.com", early)

	t.Log("the old address takes mail without a restart, and can be given back")
	const send = "swaks --server 10.1.0.25 --timeout 2 --from scanner --to " + pat
	move := guide["6. Move the address"].commands
	s.changeAddress(t, move[1])
	s.run(t, send).OK(t)
	arrives("scanner@example.com", pat)
	harness.Shows(t, time.Minute, s.prints(t, move[0]), "SEND", pat)
	// The interface of the test's network has no ARP, so arping in move[2] has nothing to announce.
	harness.Shows(t, time.Minute, s.prints(t, move[3]), "scanner-2", "10.1.0.25")
	back := guide["Roll back"].commands
	s.changeAddress(t, back[0])
	s.follow(t, back[1:])
	if s.run(t, send).Code == 0 {
		t.Error("the relay still answers at the old address")
	}
}

// checkFieldsOfTheTabs asks the program about each field in the guide's table, and applies the values that the table gives.
func checkFieldsOfTheTabs(t *testing.T, s *site) {
	_, table, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/move-from-iis.md")), "| Tab |")
	table, _, _ = strings.Cut(table, "\n\n")
	fields := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(table, -1)
	if len(fields) == 0 {
		t.Fatal("the guide has no table of the tabs")
	}
	for _, field := range fields {
		name, _, hasValue := strings.Cut(field[1], "=")
		s.run(t, "postroadctl explain virtualserver."+name).OK(t)
		if hasValue {
			s.run(t, "postroadctl patch VirtualServer mx "+field[1]).OK(t)
		}
	}
}

// changeAddress runs a line of `ip` in the machine's network, whose interface is called wan.
func (m *machine) changeAddress(t *testing.T, line string) {
	t.Helper()
	words := strings.Fields(strings.Replace(line, "eth0", "wan", 1))
	m.Visit(t, func() { harness.Command(t, "", harness.Program(t, words[0]), words[1:]...).OK(t) })
}

func TestMoveFromIISWithoutASmartHost(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.network.Start()
	command, _, _ := strings.Cut(readGuide(t, "move-from-iis.md")["2. Set up the relay"].commands[0], " --smart-host")
	s.start(t, command)
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/move-from-iis.md"))
	s.run(t, regexp.MustCompile("postroadctl patch SMTPConnector[^`]+").FindString(page)).OK(t)
	harness.Shows(t, time.Minute, s.prints(t, explain("10.1.0.40")), "MX", "!disabled")
}
