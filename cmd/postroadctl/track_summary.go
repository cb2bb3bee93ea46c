package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// maxWaitQuestions bounds the calls that one summary makes to learn why messages wait.
const maxWaitQuestions = 100

// explainWaiting replaces the detail of each queued message in a summary. The detail of its last
// event says why a route was chosen, and only the queue knows why the message is still there.
func (c *connection) explainWaiting(ctx context.Context, m *trackingv1.SearchResponse) {
	var firsts []*trackingv1.Outcome // the table explains only the first outcome
	for _, summary := range slices.Backward(m.GetMessages()) {
		if outcomes := summary.GetOutcomes(); len(outcomes) > 0 {
			firsts = append(firsts, outcomes[0])
		}
	}
	c.explainQueued(ctx, firsts)
}

// explainQueued replaces the detail of each outcome in the state queued by the queue's reason.
func (c *connection) explainQueued(ctx context.Context, outcomes []*trackingv1.Outcome) {
	asked := 0
	failed := map[string]bool{}
	for _, outcome := range outcomes {
		if outcome.GetState() != trackingv1.State_STATE_QUEUED {
			continue
		}
		e := outcome.GetEvent()
		e.Status, e.Detail = "", "`message show` says why it is queued"
		if asked++; asked > maxWaitQuestions || failed[e.GetNode()] {
			continue
		}
		shown, err := queuev1.NewQueueServiceClient(c.conn).Show(ctx, &queuev1.ShowRequest{Message: e.GetQueueId(), Node: e.GetNode()})
		failed[e.GetNode()] = err != nil
		for _, o := range shown.GetOutlooks() { // one for each queue that has recipients of the message
			here := func(recipient string) bool { return slices.Contains(e.GetRecipients(), recipient) }
			if len(shown.GetOutlooks()) == 1 || slices.ContainsFunc(o.GetMessage().GetRecipients(), here) {
				e.Detail = reasonForWaiting(o)
				break
			}
		}
	}
}

func reasonForWaiting(o *queuev1.Outlook) string {
	switch {
	case o.GetProgress() != "":
		return "delivery in progress, waiting for " + o.GetProgress()
	case o.GetInFlight():
		return "delivery in progress"
	case len(o.GetBlocks()) > 0:
		return o.GetBlocks()[0].GetText()
	}
	return "waiting for its turn"
}

// warnOfUnrecordedSubjects explains why a search by subject may find nothing. The search is made
// all the same, because subjects may have been recorded earlier.
func (c *cli) warnOfUnrecordedSubjects(ctx context.Context) {
	m, err := directoryv1.NewDirectoryServiceClient(c.conn).Get(ctx, &directoryv1.GetRequest{Kind: "Organization"})
	records := func(o *directoryv1.Object) bool { return o.GetOrganization().GetTracking().GetSubjects() }
	if err == nil && !slices.ContainsFunc(m.GetObjects(), records) {
		fmt.Fprintln(c.stderr, "subjects are not recorded; to record those of new mail, set `tracking: {subjects: true}` in the Organization")
	}
}

// nextPage says how to get the messages before those of a summary.
func (c *cli) nextPage(m *trackingv1.SearchResponse) {
	if next := m.GetNextUntilUnixUs(); next != 0 {
		fmt.Fprintf(c.stderr, "for the next page, add --until %s\n", time.UnixMicro(next).Format(time.RFC3339Nano))
	}
}

// searchCompleting says on standard error what it has made of a part of a name.
func (c *cli) searchCompleting(ctx context.Context, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	m, completion, err := client.SearchCompleting(ctx, c.conn, req)
	if err != nil {
		return nil, err
	}
	if sentence := completion.Sentence(); sentence != "" {
		fmt.Fprintln(c.stderr, sentence)
	}
	for _, other := range completion.Others {
		fmt.Fprintf(c.stderr, "You can also search for %s.\n", other.Label)
	}
	if completion.More {
		fmt.Fprintln(c.stderr, "More names fit, so type more of the name.")
	}
	return m, nil
}

func (c *cli) searchAsCSV(ctx context.Context, req *trackingv1.SearchRequest) error {
	req.Limit = cmp.Or(req.GetLimit(), client.MessagePage)
	m, err := c.searchCompleting(ctx, req)
	if err != nil {
		return err
	}
	gaps := slices.Collect(strings.Lines(view.SearchGaps(m.GetIncomplete(), m.GetLimited())))
	for _, node := range slices.Sorted(maps.Keys(m.GetMissing())) {
		gaps = append(gaps, node+" did not answer: "+m.GetMissing()[node])
	}
	defer c.nextPage(m)
	err = c.printCSV(view.SummariesCSV(m.GetMessages(), gaps))
	return cmp.Or(err, c.searchGaps(m, m.GetLimited()))
}

func (p *printer) printCSV(file []byte) error {
	out := p.out
	if v, ok := out.(visible); ok {
		out = v.Writer // the cells have no control characters, and the file needs its line ends and its byte order mark
	}
	_, err := out.Write(file)
	return err
}
