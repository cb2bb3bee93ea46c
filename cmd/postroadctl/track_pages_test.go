package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	busySender = "busy@example.test"
	busyCount  = 250
)

// busyEvents answers with at most 100 of the events, of which three share each microsecond.
func busyEvents(r *trackingv1.SearchRequest) *trackingv1.SearchResponse {
	resp := &trackingv1.SearchResponse{}
	for i := range busyCount {
		if at := int64(1 + i/3); r.GetUntilUnixUs() == 0 || at < r.GetUntilUnixUs() {
			resp.Events = append(resp.Events, &trackingv1.Event{TimeUnixUs: at, MessageId: fmt.Sprint("m", i), Detail: "[]\x1b"})
		}
	}
	if n := len(resp.Events) - 100; n > 0 {
		resp.Events = resp.Events[n:]
		resp.Limited = true
	}
	return resp
}

func TestTrackFindPrintsAllPagesOldestFirst(t *testing.T) {
	args := []string{"track", "find", "--sender", busySender, "--limit", "9999999", "--endpoint", (&fakeNode{name: "paris-1"}).serve(t)}
	code, table, stderr := run(t, "", args...)
	lines := strings.Split(strings.TrimSpace(table), "\n")
	if code != exitOK || stderr != "" || len(lines) != 1+busyCount {
		t.Fatalf("exit code %d, %d lines, %s", code, len(lines), stderr)
	}
	_, text, _ := run(t, "", append(args, "-o", "json")...)
	var answer struct {
		Events []struct {
			ID string `json:"message_id"`
		}
		Missing map[string]string
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil || len(answer.Events) != busyCount || answer.Missing == nil {
		t.Fatalf("%v: %s", err, text)
	}
	for i, e := range answer.Events {
		if want := fmt.Sprint("m", i); e.ID != want || !strings.HasSuffix(lines[1+i], "<"+want+">") {
			t.Fatalf("event %d is %s in JSON, and %q in the table", i, e.ID, lines[1+i])
		}
	}
}

func TestPagesPrintLikeOneAnswer(t *testing.T) {
	printed := func(format, detail string) (paged, whole string) {
		events := busyEvents(&trackingv1.SearchRequest{}).GetEvents()[:4]
		events[2].Detail = detail
		missing := map[string]string{"paris-2": "no answer"}
		var inPages, atOnce bytes.Buffer
		err := (&printer{format: format, out: &inPages}).printEventPages(&trackingv1.SearchResponse{Missing: missing},
			func(yield func(*trackingv1.SearchResponse, error) bool) {
				_ = yield(&trackingv1.SearchResponse{Events: events[:2]}, nil) && yield(&trackingv1.SearchResponse{Events: events[2:]}, nil)
			})
		_, other := (&printer{format: format}).message(&atOnce, &trackingv1.SearchResponse{Events: events, Missing: missing})
		if err != nil || other != nil {
			t.Fatal(err, other)
		}
		return inPages.String(), atOnce.String()
	}
	if paged, whole := printed("yaml", strings.Repeat("a long line ", 20)+"\nand another"); paged != whole {
		t.Errorf("the pages print\n%s\nand one answer prints\n%s", paged, whole)
	}
	for _, format := range []string{"json", "yaml"} {
		paged, whole := printed(format, "\u009b2J \u202e")
		got, err := yaml.YAMLToJSON([]byte(paged))
		want, _ := yaml.YAMLToJSON([]byte(whole))
		if err != nil || !bytes.Equal(got, want) || strings.ContainsAny(paged, "\u009b\u202e") {
			t.Errorf("%s with control characters: %v in %q", format, err, paged)
		}
	}
}
