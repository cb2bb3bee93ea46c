package admin

import (
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/journey"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// This file has the part of a search that concerns the conditions tls and connector.

// unrecordedTLS keeps "nothing found" from being read as "all mail had TLS".
const unrecordedTLS = "an older version has recorded some of this mail without its TLS; search for the TLS level unknown to list it"

// tooManyToJoin does the same for a search that has read only the latest mail of a busy client.
const tooManyToJoin = "too much mail matches the text, client, account or subject to look at all its hops; leave that condition out, or search a shorter time"

// checkHopConditions refuses the searches that could only find nothing.
func checkHopConditions(req *trackingv1.SearchRequest) error {
	if err := mail.CheckTLSLevels(req.GetTls()); err != nil {
		return status.Errorf(codes.InvalidArgument, "tls: %v", err)
	}
	switch {
	case client.SearchesHops(req) && req.GetRefused():
		return status.Error(codes.InvalidArgument, "refused: refused mail was never sent, so it has no TLS and no connector; leave those conditions out")
	case client.JoinsEvents(req) && !req.GetSummary():
		return status.Error(codes.InvalidArgument,
			"tls, connector: no single event has these together with a text, a client, an account or a subject; set summary too")
	}
	return nil
}

// passesOverUnknownTLS says whether a search by TLS leaves out the mail whose TLS was not recorded.
func passesOverUnknownTLS(req *trackingv1.SearchRequest) bool {
	return len(req.GetTls()) > 0 && !slices.Contains(req.GetTls(), mail.LevelUnknown)
}

// searchHere searches this node. The answer is incomplete if other mail might have matched, had its TLS been recorded.
func (q *inquiry) searchHere(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	resp, err := q.s.cfg.Node.Search(req)
	if err != nil || !passesOverUnknownTLS(req) || len(resp.GetIncomplete()) > 0 {
		return resp, err
	}
	unknown := proto.CloneOf(req)
	unknown.Tls, unknown.Limit = []string{mail.LevelUnknown}, 1
	older, err := q.s.cfg.Node.Search(unknown)
	resp.Incomplete = older.GetIncomplete()
	if found := older.GetEvents(); len(found) > 0 {
		resp.Incomplete = map[string]string{found[0].GetNode(): unrecordedTLS}
	}
	return resp, err
}

// dropUnfiltered removes the answers of the nodes that have ignored the conditions on hops.
func (q *inquiry) dropUnfiltered(req *trackingv1.SearchRequest, answers map[string]*trackingv1.SearchResponse) {
	for node, a := range answers {
		if client.IgnoresHops(req, a) {
			q.incomplete[node] = client.CannotSearchHops
			delete(answers, node)
		}
	}
}

// narrowToHops reduces a summary to the recipients that took a matching hop, so that it does not report the TLS of another
// recipient. It reports whether any has taken one.
func (q *inquiry) narrowToHops(m *trackingv1.MessageSummary, events []*trackingv1.Event, req *trackingv1.SearchRequest) bool {
	took := map[string]bool{}
	for _, e := range events {
		if req.GetConnector() != "" && !strings.EqualFold(e.GetConnector(), req.GetConnector()) {
			continue
		}
		level := journey.LeftWith(e)
		if len(req.GetTls()) == 0 || slices.Contains(req.GetTls(), level) {
			for _, r := range e.GetRecipients() {
				took[strings.ToLower(r)] = true
			}
		} else if level == mail.LevelUnknown && q.incomplete[e.GetNode()] == "" {
			q.incomplete[e.GetNode()] = unrecordedTLS
		}
	}
	if len(req.GetTls()) > 0 {
		events = nil // mail leaves under its final addresses, so no alias may stand for them
	}
	return journey.Narrow(m, events, func(address string) bool { return took[strings.ToLower(address)] })
}
