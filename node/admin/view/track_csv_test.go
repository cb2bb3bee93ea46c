package view

import (
	"bytes"
	"encoding/csv"
	"strings"
	"testing"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func FuzzStrangersTextStaysTextInCSV(f *testing.F) {
	for _, text := range []string{"=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r\n=1", " =1", `a;=1`, `a;"=1`, `a",=1`, "＝1", "a\u2028b", "\xff", strings.Repeat("é", 40_000)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e := &trackingv1.Event{Detail: text, Recipients: []string{text}, Peer: text, Connector: text, Tls: &trackingv1.TLS{VerifiedName: text}}
		file := SummariesCSV([]*trackingv1.MessageSummary{{Sender: text, Subject: text, Client: text, Account: text, MessageId: text,
			Outcomes: []*trackingv1.Outcome{{Event: e}}}}, []string{text})
		rows, err := csv.NewReader(bytes.NewReader(file)).ReadAll()
		if err != nil || len(rows) != 3 || bytes.Count(file, []byte("\n")) != 3 || bytes.Count(file, []byte("\r")) != 3 || rows[2][1] != "incomplete" {
			t.Fatalf("%v: %q", err, file)
		}
		for _, cell := range append(rows[1], rows[2]...) {
			for part := range strings.SplitSeq(cell, ";") {
				if part = strings.TrimLeft(part, " \t\""); strings.IndexAny(part, "=+-@＝") == 0 || len(cell) > 32_767 {
					t.Errorf("the cell %.100q is a formula, or too long", cell)
				}
			}
		}
	})
}

func TestCSVKeepsOrdinaryText(t *testing.T) {
	const text = `Rechnung "März", Teil 1-2; ada+x@example.com`
	if got := csvText(text); got != text {
		t.Errorf("%q has become %q", text, got)
	}
}

func TestCSVEndsWithTheLastHop(t *testing.T) {
	const send, receive = trackingv1.EventKind_EVENT_KIND_SEND, trackingv1.EventKind_EVENT_KIND_RECEIVE
	verified := &trackingv1.TLS{Level: "verified", Version: "1.3", VerifiedBy: "dane", VerifiedName: "mx.example.net"}
	m := &trackingv1.MessageSummary{OriginId: "ID", Site: "paris"}
	for _, e := range []*trackingv1.Event{
		{Kind: send, Connector: "mx", Tls: verified}, {Kind: send}, {Kind: send, NextNode: "oslo-1", Tls: verified}, {Kind: receive, Tls: verified},
	} {
		m.Outcomes = append(m.Outcomes, &trackingv1.Outcome{Event: e})
	}
	rows := strings.Fields(string(SummariesCSV([]*trackingv1.MessageSummary{m}, nil)))
	for i, want := range []string{",origin_id,site,connector,tls,tls_version,tls_verified_by,tls_verified_name",
		",ID,paris,mx,verified,1.3,dane,mx.example.net", ",ID,paris,,unknown,,,", ",ID,paris,,,,,", ",ID,paris,,,,,"} {
		if !strings.HasSuffix(rows[i], want) {
			t.Errorf("row %d is %s, and must end in %s", i, rows[i], want)
		}
	}
}
