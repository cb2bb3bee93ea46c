package console

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail/journey"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// The fake relay has one page of mail for each hour, without an end.
func TestARelayFindsAPartOfARecipient(t *testing.T) {
	start := time.Now().Truncate(time.Hour)
	to := map[int]string{0: "pat@hansen.example", 2: "maria.hansen@example.com", 5: "old.olsen@example.com"}
	f := newFake()
	respond(f, searchMethod, func(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		hour := 0
		if until := req.GetUntilUnixUs(); until != 0 {
			hour = int(start.Sub(time.UnixMicro(until)).Round(time.Hour)/time.Hour) + 1
		}
		events := []*trackingv1.Event{{Kind: trackingv1.EventKind_EVENT_KIND_RECEIVE, QueueId: "A", OriginId: "A", Sender: "scan@mfp3.local",
			Recipients: []string{"bob@example.net", to[hour]}, TimeUnixUs: start.Add(-time.Duration(hour) * time.Hour).UnixMicro()}}
		switch {
		case !req.GetSummary():
			return &trackingv1.SearchResponse{Filtered: true, Limited: true, Events: events}, nil
		case req.GetText() == to[2]:
			return &trackingv1.SearchResponse{Filtered: true, Messages: journey.Summaries(events, journey.Sources{})}, nil
		}
		return &trackingv1.SearchResponse{Filtered: true}, nil
	})
	r := newRig(t, f)
	since := func(hours time.Duration) string {
		return "in the mail since " + start.Add(-hours*time.Hour).Format(time.DateTime)
	}
	for _, typed := range []string{"hansen", "Maria Hansen", "maria.hansen@"} {
		r.get(trust.RoleViewer, link("/find", "q", typed)).has("Searched for the recipient maria.hansen@example.com", `href="/find/A"`, since(2))
	}
	r.get(trust.RoleViewer, link("/find", "q", "olsen")).has("No message and no refusal", since(4))
}

func TestTheSearchOffersOnlyWhatIsKept(t *testing.T) {
	for age, want := range map[time.Duration]string{
		0: "[1h today 1d 7d]", 14 * wholeDay: "[1h today 1d 7d 14d]", 30 * wholeDay: "[1h today 1d 7d 30d]", wholeDay: "[1h today 1d]", 6 * time.Hour: "[1h 6h]",
	} {
		kept := records{Tracking: &directoryv1.Tracking{MaxAge: durationpb.New(age)}}
		var got []string
		for _, c := range kept.periods(kept.within("90d")) {
			got = append(got, c.Value)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%v: got %v, want %s", age, got, want)
		}
	}
	if got := (records{known: true}).beginning(time.Date(2026, 5, 11, 9, 30, 0, 0, time.UTC)); got[:70] != "The records are kept for 7 days, so they begin at 2026-05-04 00:00 UTC" {
		t.Error(got)
	}
	f := newFake().set(directoryv1.DirectoryService_Get_FullMethodName, &directoryv1.GetResponse{})
	onlyMailOf(f)
	newRig(t, f).get(trust.RoleViewer, "/find?q=ada@example.com").has("kept for 7 days", "search the last 7 days").lacks("30 days")
}
