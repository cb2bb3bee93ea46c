package console

import (
	"cmp"
	"maps"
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
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// searchChoice is one option of a list in the search form.
type searchChoice struct{ Value, Label string }

func searchStates() []searchChoice {
	return []searchChoice{{"", "Any"}, {"refused", "Refused"}, {"failed", "Not delivered"}, {"held", "Frozen"},
		{"deferred,queued", "Queued or deferred"}, {"deferred", "Deferred"}, {"sent,delivered", "Sent or delivered"}, {"unknown", "Unknown"}}
}

func searchLevels() []searchChoice {
	return []searchChoice{{"", "Any"}, {"none", "No TLS"}, {"encrypted", "Encrypted only"}, {"none,encrypted", "Not verified"},
		{"verified", "Verified"}, {"local", "Local, no network"}, {"unknown", "Unknown"}}
}

// withAddresses returns the settings of a search, with the primary address for a sender or recipient that is given by name.
func withAddresses(r *request) url.Values {
	settings := maps.Clone(r.Form)
	for _, name := range []string{"sender", "recipient"} {
		typed := strings.TrimSpace(settings.Get(name))
		if typed == "" || strings.ContainsAny(typed, "@.<*") {
			continue
		}
		// Without an answer the text stays, and the search asks for the whole address.
		if o, _ := (&form{r: r}).recipient(name, typed); o != nil {
			settings.Set(name, cmp.Or(directory.PrimaryKey(o.GetRecipient()), typed))
		}
	}
	return settings
}

// searchOf reads the settings of a search. It returns nil if they have no condition.
func searchOf(form url.Values, now time.Time) (req *trackingv1.SearchRequest, err error) {
	get := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	req = &trackingv1.SearchRequest{Summary: true, AllNodes: true, Text: get("q"), Subject: get("subject"),
		Client: get("client"), Account: get("account"), Code: get("code"), Connector: get("connector")}
	if req.Sender, err = searchedAddress("sender", get("sender")); err != nil {
		return nil, err
	}
	if req.Recipient, err = searchedAddress("recipient", get("recipient")); err != nil {
		return nil, err
	}
	if req.States, err = view.ParseStates(get("state")); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "The state %v.", err)
	}
	if req.Tls, err = view.ParseTLSLevels(get("tls")); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "The TLS level %v.", err)
	}
	if req.SinceUnixUs, req.UntilUnixUs, err = searchedPeriod(get, now); err != nil {
		return nil, err
	}
	filtered := client.NeedsConfirmation(req) || client.SearchesHops(req)
	if !form.Has("q") && !form.Has("since") && !filtered &&
		req.GetSender()+req.GetRecipient()+req.GetSubject()+req.GetCode()+get("from")+get("until")+get("day")+get("before") == "" {
		return nil, nil
	}
	if text := get("before"); text != "" {
		if req.UntilUnixUs, err = strconv.ParseInt(text, 10, 64); err != nil || req.GetUntilUnixUs() <= 0 {
			return nil, status.Errorf(codes.InvalidArgument, "%q is not the start of a page. Search again.", text)
		}
	}
	return req, nil
}

// searchedAddress takes a bare domain for all its addresses, and drops the name that a mail program copies along.
func searchedAddress(field, text string) (string, error) {
	bare := syntax.BareAddress(text[max(strings.LastIndex(text, "<"), 0):])
	switch _, isPattern := syntax.Domain(bare); {
	case bare == "", bare == "<>", isPattern, strings.Contains(bare, "@"):
		return bare, nil
	case strings.Contains(bare, ".") && !strings.Contains(bare, " "):
		return "@" + bare, nil
	}
	return "", status.Errorf(codes.InvalidArgument, "The %s %q is not an address or a domain. Type the whole address, such as ada@example.com.", field, text)
}

// searchedPeriod returns the bounds of a day or of a range if one is given, and otherwise of the time until now.
func searchedPeriod(get func(string) string, now time.Time) (from, to int64, err error) {
	if day := get("day"); day != "" {
		start, err := time.ParseInLocation(time.DateOnly, day, now.Location())
		if err != nil {
			return 0, 0, status.Errorf(codes.InvalidArgument, "%q is not a day. Write it like 2026-05-04.", day)
		}
		return start.UnixMicro(), start.AddDate(0, 0, 1).UnixMicro(), nil
	}
	start := time.Time{}
	end := now
	for name, t := range map[string]*time.Time{"from": &start, "until": &end} {
		if text := get(name); text != "" {
			if *t, err = syntax.ParseDate(text, now.Location()); err != nil || t.Unix() <= 0 {
				return 0, 0, status.Errorf(codes.InvalidArgument, "%q is not a time. Write it like 2026-05-04 12:30.", text)
			}
		}
	}
	if start.IsZero() && get("since") == today {
		start = time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location())
	} else if start.IsZero() {
		age, err := syntax.ParseTime(cmp.Or(get("since"), "1d"))
		if err != nil || age <= 0 {
			return 0, 0, status.Errorf(codes.InvalidArgument, "%q is not a period. Choose one from the list.", get("since"))
		}
		start = end.Add(-age)
	}
	if !start.Before(end) {
		return 0, 0, status.Errorf(codes.InvalidArgument, "The search would begin after its end. Choose a start before %s.", end.Format(zonedTime))
	}
	if get("until") != "" {
		to = end.UnixMicro()
	}
	return start.UnixMicro(), to, nil
}

// findMessages returns one page of messages, newest first.
func findMessages(r *request, req *trackingv1.SearchRequest, limit int32) (*trackingv1.SearchResponse, client.Completion, error) {
	req.Limit = limit
	m, completion, err := client.SearchCompleting(r.Context(), r.conn, req)
	firstPage := r.FormValue("before") == ""
	if err == nil && mayBeID(req.GetText()) && client.FoundNothing(m) && firstPage {
		req.Message = req.GetText()
		req.Text = ""
		req.SinceUnixUs, req.UntilUnixUs = 0, 0 // an ID is found however old it is
		var old *trackingv1.SearchResponse
		if old, err = client.Search(r.Context(), r.conn, req); len(old.GetMessages()) > 0 {
			m, completion = old, client.Completion{}
		}
	}
	slices.Reverse(m.GetMessages())
	return m, completion, err
}

// mayBeID is true of addresses too, because a Message-ID looks like one.
func mayBeID(text string) bool {
	_, err := mail.ParseID(text)
	return err == nil || strings.ContainsAny(text, "@<") && strings.Trim(text, "<>") != ""
}
