package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// These pages are not live, because every node logs every search.
func findSection() section {
	return section{Name: "Find a message", Path: "/find", Icon: "M10.5 4a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM15.5 15.5L20 20", pages: []page{
		{pattern: "GET /find", timeout: findWithin, load: findPage},
		{pattern: "GET /find.csv", timeout: downloadWithin, load: findFile},
		{pattern: "GET /find/{id}", timeout: findWithin, load: storyPage},
	}}
}

const (
	findWithin     = 30 * time.Second
	downloadWithin = 2 * findWithin
	maxFound       = 100
	// zonedTime names the zone, because the reader may sit in another one than the node.
	zonedTime   = "2006-01-02 15:04:05 MST"
	zonedMinute = "2006-01-02 15:04 MST"
)

type findings struct {
	Since, Zone, Problem string
	Periods, States      []searchChoice
	Levels               []searchChoice // of TLS
	Longest              searchChoice
	Beginning            string
	Subjects, Searched   bool
	NoSubjects           bool // the organisation is known to record none
	Messages             []foundMessage
	Completion           client.Completion
	Count, Download      string
	// Older is the address of the next page, and Reached is the time at which that page begins.
	Older, Reached string
}

type foundMessage struct {
	Link, Time, Sender, Recipients, Subject, Device, Account, Site string
	Fates                                                          []fate // the first for each state, worst first
	// TLS is that of all recipients, so that one verified hop does not hide another in clear text.
	TLS string
	// Allow and Route are the links of a client that was not allowed to relay.
	Allow, Route string
}

// fate is what became of some recipients of a message.
type fate struct {
	view.Whereabouts
	Level, Recipients string
}

func fateOf(o *trackingv1.Outcome) fate {
	f := fate{view.WhereIs(o), warning, view.Some(o.GetEvent().GetRecipients(), ", ")}
	switch o.GetState() {
	case trackingv1.State_STATE_DELIVERED, trackingv1.State_STATE_SENT:
		f.Level = good
	case trackingv1.State_STATE_FAILED, trackingv1.State_STATE_REFUSED:
		f.Level = bad
	case trackingv1.State_STATE_HELD, trackingv1.State_STATE_UNKNOWN:
		f.Level = idle
	}
	if o.GetEvent().GetSource() == mail.SourceObsolete {
		f.Level = idle
	}
	return f
}

// unknownOthers returns a fate for the recipients that a summary may lack, if it has a gap.
func unknownOthers(m *trackingv1.MessageSummary) []fate {
	if m.GetGap() == nil {
		return nil
	}
	return []fate{{view.Whereabouts{Word: "Unknown", Sentence: "Note that " + view.OthersUnknown(m.GetGap()) + "."}, idle, "other recipients"}}
}

func findPage(r *request) (*content, error) {
	kept := recordsOf(r)
	f := &findings{Since: kept.within(cmp.Or(r.FormValue("since"), "1d")), States: searchStates(), Levels: searchLevels(),
		NoSubjects: kept.lackSubjects(), Longest: kept.longest(), Beginning: kept.beginning(r.now)}
	f.Subjects = !f.NoSubjects && r.who.Role.Includes(trust.RoleAdmin) // only administrators may see subjects
	f.Periods = kept.periods(f.Since)
	f.Zone = r.now.Format("MST")
	c := &content{title: "Find a message", template: "find", data: f}
	var m *trackingv1.SearchResponse
	req, err := searchOf(withAddresses(r), r.now)
	if f.Searched = req != nil; f.Searched {
		m, f.Completion, err = findMessages(r, req, maxFound)
	}
	if status.Code(err) == codes.InvalidArgument {
		f.Problem = status.Convert(err).Message()
		c.status = http.StatusBadRequest
		return c, nil
	} else if err != nil {
		return nil, err
	}
	if !f.Searched {
		c.missing = f.addRecentMail(r, kept)
		return c, nil
	}
	search := r.URL.Query()
	if shown := f.Completion.Shown; shown != nil {
		search.Set("q", shown.Text)
	} else if len(m.GetMessages()) > 0 {
		f.Completion = client.PeopleNamed(r.Context(), r.conn, req.GetText())
	}
	c.missing = f.addResults(m, search)
	return c, nil
}

// addResults adds one page of results, with the links that continue its search, and returns the gaps in it.
func (f *findings) addResults(m *trackingv1.SearchResponse, search url.Values) (gaps []string) {
	f.Download = address("/find.csv", search, []string{"before", "", "q", search.Get("q")})
	f.Count = syntax.Count(len(m.GetMessages()), "result")
	if next := m.GetNextUntilUnixUs(); next != 0 {
		f.Older = address("/find", search, []string{"before", strconv.FormatInt(next, 10)})
		f.Reached = time.UnixMicro(next).Format(zonedTime)
	}
	for _, s := range m.GetMessages() {
		f.Messages = append(f.Messages, newFoundMessage(s))
	}
	return withUntracked(searchGaps(m.GetMissing(), m.GetIncomplete()), m.GetRemoved())
}

// mostHops has room for each level and version of TLS without a name.
const mostHops = 8

func newFoundMessage(s *trackingv1.MessageSummary) foundMessage {
	found := foundMessage{Time: time.UnixMicro(s.GetTimeUnixUs()).Format(zonedTime), Sender: view.Sender(s.GetSender()), Subject: s.GetSubject(),
		Recipients: view.Few(view.Recipients(s.GetOutcomes())), Device: s.GetDevice(), Account: view.SignedIn(s.GetAccount(), s.GetApiKey()), Site: s.GetSite()}
	if s.GetOriginId() != "" { // a refused client has left no message, and so no story
		found.Link = storyAddress(s.GetOriginId())
	} else if s.GetSender() == "" {
		found.Sender = s.GetClient()
	}
	for _, o := range s.GetOutcomes() {
		found.Fates = append(found.Fates, fateOf(o))
		if e := o.GetEvent(); view.WantsDevice(e) && len(e.GetRecipients()) > 0 {
			ip := mail.ClientAddress(e.GetPeer())
			found.Route = link("/map", "address", e.GetRecipients()[0], "client", ip.String(), "from", e.GetNode())
			if e.GetDevice() == "" && directory.IsSiteAddress(ip) { // a public client is mostly a spammer who looks for an open relay
				found.Allow = link("/tasks/device", "address", ip.String())
			}
		}
	}
	var hops []string
	for _, f := range found.Fates {
		if f.TLS != "" {
			hops = append(hops, f.TLS)
		}
	}
	slices.Sort(hops) // the verified hops, which differ by name, come last
	hops = slices.Compact(hops)
	found.TLS = strings.Join(hops[:min(len(hops), mostHops)], "; ")
	found.Fates = append(found.Fates, unknownOthers(s)...)
	found.Fates = slices.CompactFunc(found.Fates, func(a, b fate) bool { return a.Word == b.Word })
	return found
}

// findFile gives the results of a search as CSV.
func findFile(r *request) (*content, error) {
	req, err := searchOf(withAddresses(r), r.now)
	if err != nil || req == nil {
		return &content{redirect: address("/find", r.URL.Query(), nil)}, nil // that page says what is wrong
	}
	m, _, err := findMessages(r, req, client.MessagePage)
	if err != nil {
		return nil, err
	}
	gaps := searchGaps(m.GetMissing(), m.GetIncomplete())
	if m.GetLimited() {
		gaps = append(gaps, fmt.Sprintf("One file has room for %s results, and one search reads only so many records. For older ones, search again until %s.",
			view.Thousands(client.MessagePage), time.UnixMicro(m.GetNextUntilUnixUs()).Format(zonedTime)))
	}
	return &content{csv: &csvFile{"messages-" + r.now.Format("2006-01-02-150405") + ".csv", view.SummariesCSV(m.GetMessages(), gaps)}}, nil
}

// csvFile is a download that takes the place of a page.
type csvFile struct {
	name string
	text []byte
}

func (f *csvFile) send(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="`+f.name+`"`)
	_, _ = w.Write(f.text) // an error means that the browser has gone
}

func searchGaps(missing, incomplete map[string]string) []string {
	return slices.AppendSeq(silence(missing), strings.Lines(view.SearchGaps(incomplete, false)))
}

// withUntracked adds the removed hosts to the gaps of a page. A download leaves them out, because they do not make it `incomplete`.
func withUntracked(gaps []string, removed []*handoverv1.RemovedHost) []string {
	return slices.AppendSeq(gaps, strings.Lines(view.Untracked(removed)))
}
