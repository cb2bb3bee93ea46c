package httpd

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Bound on the metadata of a submission: 512 bytes as JSON, which fit into the longest passport. Beyond the bound, the
// answer is 400.
func TestMetadataIsBounded(t *testing.T) {
	room := mail.MaxMetadata - len(`{"a":""}`)
	for metadata, want := range map[string]string{
		`{"a":"` + strings.Repeat("&", room) + `"}`:    "",
		`{"a":"` + strings.Repeat("x", room+1) + `"}`:  "metadata: takes more than 512 bytes",
		`{"a":"` + strings.Repeat(`\"`, room-1) + `"}`: "metadata: takes more than 512 bytes",
		`{"":"1"}`:     "metadata: has an empty name",
		`{"a":"1\n2"}`: "metadata.a: has a line end",
		`{"a":1}`:      "metadata.a: must be a string",
	} {
		m, err := composeJSON(`{"from":"a@x.test","to":"b@x.test","metadata":` + metadata + `}`)
		if want == "" && (err != nil || string(m.metadata) != metadata) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.30s: error %v, want %q", metadata, err, want)
		}
	}
}

func TestMetadataOfARawMessageStandsInTheQuery(t *testing.T) {
	for query, want := range map[string]string{
		"metadata.order=17&metadata.a=b%20c": `{"a":"b c","order":"17"}`,
		"metadata.a=1&metadata.a=2":          "each metadata.NAME once",
		"metadata.a=%ff":                     "metadata.a: has text that is not UTF-8",
	} {
		req, err := parseRaw([]byte("From: a@x.test\nTo: b@x.test\n\n"), query)
		var m *message
		if err == nil {
			m, err = compose(req, time.Time{})
		}
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && string(m.metadata) != want {
			t.Errorf("%s: got %v, %v, want %s", query, m, err, want)
		}
	}
}

func TestMetadataComesFromTheNoteOrFromAnyNode(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		id := idOf(r.ask("ada", "", "", strings.NewReader(`{"from":"a@x.test","to":"b@x.test","metadata":{"order":"17"}}`)))
		r.want(r.ask("ada", "/"+id, "", nil), `"metadata":{"order":"17"}`) // a crash has lost the events
		clear(r.notes)
		r.want(r.ask("ada", "/"+id, "", nil), `"metadata":{}`)
		r.found = &trackingv1.SearchResponse{Events: []*trackingv1.Event{
			{Kind: trackingv1.EventKind_EVENT_KIND_TAKEOVER, OriginId: id, Metadata: map[string]string{"order": "17"}},
		}}
		r.want(r.ask("ada", "/"+id, "", nil), `"metadata":{"order":"17"}`)
		r.want(r.ask("bob", "/"+id, "", nil), "404 ")
	})
}
