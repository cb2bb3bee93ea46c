package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

// maxMatrixColumns is the widest matrix that fits a terminal.
const maxMatrixColumns = 8

// Probes writes the result of a test: a matrix of times, the paths, and an explanation of each way
// that failed. A test with many receivers gets one row for each sender in place of the matrix, and
// lists its paths only if everyPath is set.
func Probes(m *probev1.MatrixResponse, everyPath bool) (matrix, paths Table, failures string) {
	var rows [][]*probev1.Cell
	for i, c := range m.GetCells() {
		if i == 0 || c.GetFrom() != m.Cells[i-1].GetFrom() {
			rows = append(rows, nil)
		}
		rows[len(rows)-1] = append(rows[len(rows)-1], c)
	}
	if len(rows) == 0 || len(rows[0]) > maxMatrixColumns {
		matrix = probeSummary(rows)
	} else {
		matrix = probeMatrix(rows)
		everyPath = true
	}
	paths = NewTable("FROM", "TO", "PATH").Wide("SMALL", "LARGE", "MESSAGE-ID")
	for _, c := range m.GetCells() {
		if t := verify.LastTrip(c); everyPath && len(t.GetPath()) > 0 {
			times := append(TripWords(c), "-")
			paths.Add(c.GetFrom(), c.GetTo(), TripPath(c), times[0], times[1], t.GetMessageId())
		}
	}
	for _, f := range ProbeFailures(m.GetCells()) {
		failures += "\n" + Wrap("", Some(f.Ways, ", ")+":") + Wrap("  ", f.Cause)
	}
	return matrix, paths, failures
}

func probeMatrix(rows [][]*probev1.Cell) Table {
	t := NewTable(`FROM \ TO`)
	for _, c := range rows[0] {
		t.Columns = append(t.Columns, Column{Name: c.GetTo()})
	}
	for _, row := range rows {
		cells := []string{row[0].GetFrom()}
		for _, c := range row {
			cells = append(cells, strings.Join(TripWords(c), " / "))
		}
		t.Add(cells...)
	}
	t.Notes = []string{"Each cell shows the time of a small message and of a large message."}
	return t
}

func probeSummary(rows [][]*probev1.Cell) Table {
	t := NewTable("FROM", "WAYS THAT WORK", "SLOWEST")
	for _, row := range rows {
		working := 0
		slowest := int64(-1)
		to := "-"
		for _, c := range row {
			if verify.LastTrip(c).GetState() != probev1.State_STATE_ARRIVED {
				continue
			}
			working++
			for _, trip := range c.GetTrips() {
				if trip.GetTookUs() > slowest {
					slowest = trip.GetTookUs()
					to = transit(trip.GetTookUs()) + " to " + c.GetTo()
				}
			}
		}
		t.Add(row[0].GetFrom(), fmt.Sprintf("%d of %d", working, len(row)), to)
	}
	t.Notes = []string{"Use -o wide to see every way, or --from and --to to choose some."}
	return t
}

// TripWords gives the time of each probe of a way, or a word for its fate.
func TripWords(c *probev1.Cell) (words []string) {
	for _, t := range c.GetTrips() {
		switch t.GetState() {
		case probev1.State_STATE_ARRIVED:
			words = append(words, transit(t.GetTookUs()))
		case probev1.State_STATE_UNTESTED:
			words = append(words, "untested")
		case probev1.State_STATE_WAITING:
			words = append(words, "WAITS")
		case probev1.State_STATE_HANDED_ON:
			words = append(words, "UNSEEN")
		default:
			words = append(words, strings.ToUpper(Word(t.GetState().String(), "STATE_")))
		}
	}
	return words
}

func transit(us int64) string {
	if us < 999_500 {
		return fmt.Sprintf("%dms", max((us+500)/1000, 1))
	}
	return fmt.Sprintf("%.1fs", float64(us)/1e6)
}

// TripPath writes the path of the small probe, and that of the large one if it differs.
func TripPath(c *probev1.Cell) string {
	var paths []string
	for _, t := range c.GetTrips() {
		path := strings.Join(t.GetPath(), " > ")
		if t.GetState() != probev1.State_STATE_ARRIVED {
			path += " > ?"
		}
		if len(t.GetPath()) > 0 && (len(paths) == 0 || paths[0] != path) {
			paths = append(paths, path)
		}
	}
	return strings.Join(paths, "; large: ")
}

// ProbeFailure is one cause of failed probes, with the ways that it affects.
type ProbeFailure struct {
	Cause string
	Ways  []string
}

// ProbeFailures explains each cause once.
func ProbeFailures(cells []*probev1.Cell) (failures []ProbeFailure) {
	place := map[string]int{}
	for _, c := range cells {
		cause := tripFailure(c)
		if cause == "" {
			continue
		}
		i, known := place[cause]
		if !known {
			i = len(failures)
			failures = append(failures, ProbeFailure{Cause: cause})
			place[cause] = i
		}
		failures[i].Ways = append(failures[i].Ways, c.GetFrom()+" to "+c.GetTo())
	}
	return failures
}

func tripFailure(c *probev1.Cell) string {
	t := verify.LastTrip(c)
	probe := "The probe"
	at := ""
	reason := strings.TrimSuffix(t.GetReason(), ".")
	if t.GetLarge() {
		probe = "The small probe has arrived, but the large probe"
	}
	if path := t.GetPath(); len(path) > 0 {
		at = path[len(path)-1]
	}
	switch t.GetState() {
	case probev1.State_STATE_ARRIVED:
		return ""
	case probev1.State_STATE_WAITING:
		text := fmt.Sprintf("%s waits on %s%s%s.", probe, at, aside(clause("next hop: ", t.GetNextHop())), clause(": ", reason))
		if verify.LosesLarge(c) {
			text += ` The usual cause is a path that drops large packets. ` +
				`Let ICMP "fragmentation needed" pass the firewalls, or lower the MTU or clamp the MSS on the router.`
		}
		return text
	case probev1.State_STATE_HANDED_ON:
		return fmt.Sprintf("%s was handed from %s to %s, and that node has not reported it.", probe, at, t.GetNextHop())
	case probev1.State_STATE_UNTESTED:
		return fmt.Sprintf("The way cannot be tested%s: %s.", clause(" beyond ", at), reason)
	case probev1.State_STATE_NOT_SENT:
		return fmt.Sprintf("%s was not sent: %s.", probe, reason)
	}
	return fmt.Sprintf("%s was given up on %s: %s.", probe, at, reason)
}

// Dialogue writes the route of an address, the SMTP session with its times, and the verdict.
func Dialogue(m *probev1.DialogueResponse) string {
	var text strings.Builder
	path := m.GetPath()
	node := ""
	if len(path) > 0 {
		node = path[len(path)-1]
	}
	if len(path) > 1 {
		text.WriteString(Wrap("", fmt.Sprintf("This mail goes over %s, so the test runs on %s.", strings.Join(path, " > "), node)))
	}
	if n := m.GetOtherRecipients(); n > 0 {
		text.WriteString(Wrap("", fmt.Sprintf("The address leads to %s. Only the first is tested.", syntax.Count(n+1, "recipient"))))
	}
	fmt.Fprintf(&text, "Node:       %s\nRecipient:  %s\n", node, OneLine(m.GetRecipient()))
	if m.GetNextHop() != "" {
		fmt.Fprintf(&text, "Next hop:   %s%s\n", OneLine(m.GetNextHop()), aside(clause("connector ", m.GetConnector())))
	}
	if len(m.GetLines()) > 0 {
		text.WriteString("\n")
	}
	text.WriteString(DialogueLines(m.GetLines()))
	text.WriteString("\n" + Wrap("", dialogueVerdict(m, node)))
	if failure := m.GetProofFailure(); failure != "" {
		text.WriteString(Wrap("", "Mail would wait if the domain enforced its policy, which it only tests now. "+failure))
	}
	for _, o := range m.GetObstacles() {
		text.WriteString(Wrap("", "Real mail would first wait "+o+"."))
	}
	return text.String()
}

// DialogueLines shows each line of a session with its time.
func DialogueLines(lines []*probev1.Line) string {
	var text strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&text, "%8.3fs %s %s\n", float64(l.GetAfterUs())/1e6, l.GetDirection(), OneLine(l.GetText()))
	}
	return text.String()
}

func dialogueVerdict(m *probev1.DialogueResponse, node string) string {
	switch m.GetVerdict() {
	case probev1.Verdict_VERDICT_ACCEPTED:
		if speaksHTTP(m) {
			return fmt.Sprintf("OK: %s answers, and the node has a token. %s "+
				"Only a message shows whether the application may send, and whether the host takes the sender and the recipient.", m.GetRemote(), protection(m))
		}
		return fmt.Sprintf("OK: %s accepts the sender and the recipient. %s No message was sent, so the host may still refuse the content.",
			m.GetRemote(), protection(m))
	case probev1.Verdict_VERDICT_STORED:
		return fmt.Sprintf("OK: %s writes this mail to its own disk, so there is no SMTP dialogue to test.", node)
	}
	if verify.OutOfTime(m) {
		return fmt.Sprintf("UNKNOWN: There is no answer yet%s, at the step %s. Mail waits longer than this test. Try a longer --timeout.",
			clause(" from ", m.GetRemote()), m.GetStep())
	}
	verdict := "DEFERRED: Mail would stay in the queue."
	if m.GetVerdict() == probev1.Verdict_VERDICT_REFUSED {
		verdict = "REFUSED: Mail would bounce."
	}
	step := cmp.Or(map[string]string{
		"route": "Routing", "dns": "The DNS lookup", "connect": "The connection", "greeting": "The greeting", "hello": "EHLO",
		"tls": "TLS", "auth": "Authentication", "mail": "MAIL FROM", "rcpt": "RCPT TO",
	}[m.GetStep()], m.GetStep())
	return fmt.Sprintf("%s %s failed%s: %s", verdict, step, clause(" at ", m.GetRemote()), withStatus(m.GetStatus(), m.GetReason()))
}

// speaksHTTP reports whether a dialogue is one with Microsoft Graph, to which no address can be offered without a message.
func speaksHTTP(m *probev1.DialogueResponse) bool {
	return slices.ContainsFunc(m.GetLines(), func(l *probev1.Line) bool { return l.GetDirection() == ">" && strings.HasPrefix(l.GetText(), "GET ") })
}

func protection(m *probev1.DialogueResponse) string {
	switch {
	case !m.GetTls():
		return "The session was not encrypted."
	case m.GetProof() == "dane":
		return "The session was encrypted, and DANE verified the certificate."
	case m.GetProof() == "mta-sts":
		return "The session was encrypted, and the certificate was verified as MTA-STS demands."
	case m.GetCertificateVerified():
		return "The session was encrypted, and the certificate was verified."
	}
	return "The session was encrypted, but the certificate was not verified."
}
