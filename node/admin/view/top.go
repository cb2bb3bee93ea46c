package view

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail/codes"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// TopTables names the tables of top, in the order of their numbers in the API.
func TopTables() []string {
	return []string{"senders", "accounts", "clients", "domains", "connectors", "errors", "limits", "devices", "applications", "sites", "no-tls"}
}

// TopName returns the name of a table, as in [TopTables].
func TopName(kind trackingv1.TopTableKind) string {
	return strings.ReplaceAll(Word(kind.String(), "TOP_TABLE_KIND_"), " ", "-")
}

// TopColumns names the columns by which top sorts, in the order of their numbers in the API.
func TopColumns() []string {
	return []string{"messages", "recipients", "size", "deferred", "failed", "refused"}
}

// TopSummary says which period the counts cover, and how much mail came in and went out.
func TopSummary(m *trackingv1.TopResponse, place *time.Location) string {
	t := m.GetTotals()
	period := fmt.Sprintf("From %s to %s", TopTime(m, m.GetSinceUnixMs(), place).Format("2006-01-02 15:04"),
		TopTime(m, m.GetUntilUnixMs(), place).Format("2006-01-02 15:04:05 MST"))
	if TopByDay(m) {
		period += ", counted by UTC days"
	}
	period += "\n"
	if TopUnknown(m) {
		return period + "In:   unknown\nOut:  unknown\n"
	}
	return period +
		fmt.Sprintf("In:   %s for %s, %s; %s\n", syntax.Count(t.GetMessages(), "message"), syntax.Count(t.GetRecipients(), "recipient"),
			syntax.RoundSize(t.GetBytes()), syntax.Count(t.GetRefused(), "refusal")) +
		fmt.Sprintf("Out:  %s delivered to mailboxes, %d sent to other hosts, %d deferred, %d failed\n",
			syntax.Count(t.GetDelivered(), "recipient"), t.GetSent(), t.GetDeferred(), t.GetFailed())
}

// TopTable lists the rows of one table of top. sort is the column by which they were ranked.
func TopTable(m *trackingv1.TopTable, sort trackingv1.TopColumn) Table {
	subject := strings.TrimSuffix(Word(m.GetKind().String(), "TOP_TABLE_KIND_"), "s")
	switch m.GetKind() {
	case trackingv1.TopTableKind_TOP_TABLE_KIND_DOMAINS:
		subject = "recipient domain"
	case trackingv1.TopTableKind_TOP_TABLE_KIND_LIMITS:
		subject = "exceeded rate limit"
	case trackingv1.TopTableKind_TOP_TABLE_KIND_DEVICES:
		subject = "old device"
	case trackingv1.TopTableKind_TOP_TABLE_KIND_NO_TLS:
		subject = "domain without TLS"
	}
	t := NewTable(strings.ToUpper(subject), "MESSAGES", "RECIPIENTS", "SIZE", "DEFERRED", "FAILED", "REFUSED")
	errors := m.GetKind() == trackingv1.TopTableKind_TOP_TABLE_KIND_ERRORS
	if errors {
		t = t.Wide("MEANING")
	}
	named := slices.ContainsFunc(m.GetRows(), func(r *trackingv1.TopRow) bool { return r.GetDevice() != "" })
	if named {
		t.Columns = append(t.Columns, Column{Name: "DEVICE"})
	}
	var margin int64
	for _, r := range m.GetRows() {
		c := r.GetCounts()
		mark := ""
		if r.GetApproximate() {
			mark = "+"
			margin = max(margin, r.GetMargin())
		}
		number := func(n int64) string { return strconv.FormatInt(n, 10) + mark }
		cells := []string{r.GetName(), number(c.GetMessages()), number(c.GetRecipients()), syntax.RoundSize(c.GetBytes()) + mark,
			number(c.GetDeferred()), number(c.GetFailed()), number(c.GetRefused())}
		if errors {
			cells = append(cells, Dash(meaningOf(r.GetName())))
		}
		if named {
			cells = append(cells, Dash(r.GetDevice()))
		}
		t.Add(cells...)
	}
	if slices.ContainsFunc(m.GetRows(), (*trackingv1.TopRow).GetApproximate) {
		t.Notes = []string{fmt.Sprintf("Counts with + may be too low, because there were too many %ss to keep them all.", strings.TrimSuffix(subject, " without TLS"))}
		if margin > 0 {
			t.Notes = append(t.Notes, fmt.Sprintf("No row lacks more than %s.", topAmount(margin, sort)))
		}
	}
	if m.GetMore() && m.GetKind() >= trackingv1.TopTableKind_TOP_TABLE_KIND_APPLICATIONS { // readers take these tables for full lists
		t.Notes = append(t.Notes, unlisted(m, sort))
	}
	return t
}

func unlisted(m *trackingv1.TopTable, sort trackingv1.TopColumn) string {
	return fmt.Sprintf("Further rows are not listed. None of them has more than %s.", topAmount(m.GetUnlistedAtMost(), sort))
}

func topAmount(n int64, column trackingv1.TopColumn) string {
	switch column {
	case trackingv1.TopColumn_TOP_COLUMN_BYTES:
		return syntax.RoundSize(n)
	case trackingv1.TopColumn_TOP_COLUMN_RECIPIENTS:
		return syntax.Count(n, "recipient")
	case trackingv1.TopColumn_TOP_COLUMN_DEFERRED:
		return syntax.Count(n, "deferred recipient")
	case trackingv1.TopColumn_TOP_COLUMN_FAILED:
		return syntax.Count(n, "failed recipient")
	case trackingv1.TopColumn_TOP_COLUMN_REFUSED:
		return syntax.Count(n, "refusal")
	}
	return syntax.Count(n, "message")
}

// meaningOf explains the status code with which the name of an error begins.
func meaningOf(name string) string {
	status, ok := codes.StatusIn(name)
	if !ok {
		return ""
	}
	code, _ := codes.FindFor(status, "")
	return code.Cause
}
