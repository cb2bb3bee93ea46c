package console

import (
	"context"
	"net/url"
	"time"

	"google.golang.org/grpc/status"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	openingMessages = 20
	// openingWithin is short, because the search form waits for the list.
	openingWithin = 5 * time.Second
)

// addRecentMail lists the latest messages before the user has searched, and returns the gaps in that list. It asks for the whole
// retention period, for the sake of a quiet relay. A busy node reads its newest records first, and stops at the limit.
func (f *findings) addRecentMail(r *request, kept records) (gaps []string) {
	ctx, cancel := context.WithTimeout(r.Context(), openingWithin)
	defer cancel()
	req := &trackingv1.SearchRequest{Summary: true, AllNodes: true, SinceUnixUs: r.now.Add(-kept.age()).UnixMicro()}
	m, _, err := findMessages(r.within(ctx), req, openingMessages)
	if err != nil {
		f.Problem = "Recent mail could not be listed: " + status.Convert(err).Message()
		return nil
	}
	return f.addResults(m, url.Values{"since": {f.Longest.Value}})
}
