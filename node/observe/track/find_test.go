package track

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestFoundEventsAreBoundedBySize(t *testing.T) {
	s, err := newSearch(Query{Limit: math.MaxInt32}, MaxScan)
	if err != nil {
		t.Fatal(err)
	}
	const events = 1000
	e := event(1, noon, mail.EventReceive)
	e.Recipients = slices.Repeat([]string{strings.Repeat("x", 100)}, 1000)
	for i := range events {
		e.At = noon.Add(time.Duration(i) * time.Second)
		s.keep(e, int64(i))
		if len(s.hits)*sizeOf(&e) > 2*MaxFound {
			t.Fatalf("%d large events are in memory", len(s.hits))
		}
	}
	s.trim()
	if want := MaxFound / sizeOf(&e); !s.full || len(s.hits) != want || s.hits[0].place != int64(events-want) {
		t.Errorf("full: %v, %d events from number %d on; want the latest %d", s.full, len(s.hits), s.hits[0].place, want)
	}
}
