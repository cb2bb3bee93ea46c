//go:build integration

package applications

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// TestGuide runs the commands of docs/applications.md in their order, with this
// machine's addresses and folders in place of the reader's.
func TestGuide(t *testing.T) {
	t.Parallel()
	s := start(t)
	folder := t.TempDir()
	events := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		events <- string(body)
	}))
	defer receiver.Close()
	local := strings.NewReplacer(
		"mail.example.com:8587", s.api, ":8587", s.api, "127.0.0.1:2587", s.smtp, "https://shop.example.com", receiver.URL,
		"routingGroup: office", "server: mail", // both servers of the group share this machine's ports
		"/etc/postroad/ca.crt", s.ca, "/etc/postroad", folder, " -g postroad", "",
		"postroadctl ", harness.Binary(t, "postroadctl")+" --data "+s.Data+" ", "grpcurl ", harness.Binary(t, "tools/grpcurl")+" ",
	)
	guide := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/applications.md"))
	var steps []string
	for _, b := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(guide, -1) {
		steps = append(steps, local.Replace(b[1]))
	}
	if len(steps) != 10 {
		t.Fatalf("the guide has %d blocks of commands, and this test knows 10", len(steps))
	}
	run := func(step string) string {
		return harness.Command(t, "", "sh", "-ec", "cd "+folder+"\n"+step).OK(t).Stdout
	}
	send := func(step string) (a answer) {
		if out := run(step); json.Unmarshal([]byte(out), &a) != nil || a.ID == "" {
			t.Fatalf("%s\nprints %s", step, out)
		}
		return a
	}

	run(steps[0])
	run(steps[1])
	s.awaitAPI()
	s.Settle()
	first := send(steps[2])
	harness.Has(t, s.outside.Wait(pat, "Your order").Text, "filename=invoice.txt", "Content-Type: text/plain; charset=utf-8")
	if again := send(steps[2]); again.ID != first.ID || !again.Repeated {
		t.Errorf("the repeated request gets %+v, and the first %+v", again, first)
	}
	ask := regexp.MustCompile(`messages/\w+`).ReplaceAllString(steps[3], "messages/"+first.ID)
	harness.Shows(t, within, func() string { return run(ask) }, `"state":"sent"`, `"metadata":{"order":"1001"}`)

	run(steps[4])
	run(steps[5])
	s.Settle()
	bounced := send(steps[6])
	var heard string
	harness.Shows(t, within, func() string {
		if len(events) > 0 {
			heard += <-events
		}
		return heard
	}, `"type":"message.bounced"`, `"id":"`+bounced.ID+`"`, "No such user", `"metadata":{"customer":"17"}`)

	send(steps[7])
	s.outside.Wait(pat, "By gRPC")

	harness.Must(t, harness.Matches(run(steps[8]), `shop +web-1 .* ago +127\.0\.0\.1`))
	run(steps[9])
	harness.Shows(t, within, func() string { return run(ask) }, `"reason":"unauthenticated"`)
	harness.Has(t, s.Ctl("doctor").Stdout, "Checked 2 nodes", "!VirtualServer/applications", "!badmail")
}
