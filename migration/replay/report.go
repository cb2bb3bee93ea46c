package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/maillog"
)

// Kind is the sort of a finding.
type Kind string

// Kinds.
const (
	// Stopped mail got through, and Postroad would refuse, bounce, discard or hold it.
	Stopped Kind = "stopped"
	// Elsewhere is mail that would go to another host or address, or under another sender.
	Elsewhere Kind = "elsewhere"
	// LetThrough is mail that was stopped, and that Postroad would accept.
	LetThrough Kind = "let_through"
	// NotJudged is no difference: the log does not have enough to tell.
	NotJudged Kind = "not_judged"
)

// Report is the result of a replay. Its JSON form is the output of `postroadctl replay -o json`.
type Report struct {
	Log maillog.Summary `json:"log"`
	// From and Until are the times of the first and the last message.
	From     time.Time `json:"from,omitzero"`
	Until    time.Time `json:"until,omitzero"`
	Messages int64     `json:"messages"`
	// Recipients is the sum of Same, Different and NotJudged.
	Recipients int64 `json:"recipients"`
	Same       int64 `json:"same"`
	Different  int64 `json:"different"`
	NotJudged  int64 `json:"not_judged"`
	// Differences and Open are sorted by the number of recipients, the largest first.
	Differences []*Cause `json:"differences"`
	Open        []*Cause `json:"open"`
	// Unchecked names the checks and rules that the replay has left out.
	Unchecked []string  `json:"unchecked"`
	Devices   []*Device `json:"devices"`
	// OtherMessages came from hosts that are not among the devices.
	OtherMessages int64 `json:"messages_of_other_hosts"`
}

// Cause is a group of recipients that differ, or cannot be judged, for the same reason.
type Cause struct {
	Kind Kind `json:"kind"`
	// Code names the cause for programs, and Text for people.
	Code       string `json:"code"`
	Text       string `json:"text"`
	Recipients int64  `json:"recipients"`
	// Subject says what Most lists, such as "clients". Most has the most frequent ones.
	Subject string  `json:"subject"`
	Most    []Count `json:"most"`
	// More says that Most is not complete.
	More    bool    `json:"more"`
	Example Example `json:"example"`
	Cure    string  `json:"cure"`

	counts map[string]*int64
}

// Count is the number of recipients for one client, address or domain.
type Count struct {
	Name       string `json:"name"`
	Recipients int64  `json:"recipients"`
}

// Example is the first recipient of a cause.
type Example struct {
	// File is the log, or the ID of a message in Postroad's tracking.
	File      string    `json:"file"`
	Line      int       `json:"line"`
	Time      time.Time `json:"time,omitzero"`
	Client    string    `json:"client"`
	Account   string    `json:"account"`
	Sender    string    `json:"sender"`
	Recipient string    `json:"recipient"`
	Before    string    `json:"before"`
	After     string    `json:"after"`
}

// Bounds of a report. They keep its memory small, however many addresses a log has.
const (
	maxCauses   = 300
	maxSubjects = 1000 // counted for one cause
	maxMost     = 100  // listed for one cause
)

// causeKey tells causes apart. Its last two fields are left empty when there are too many causes.
type causeKey struct {
	kind          Kind
	code          string
	fate          maillog.Fate
	needsMX       bool
	lack          lack
	first, second string
}

type tally struct {
	Report
	causes  map[causeKey]*Cause
	devices map[deviceKey]*Device
	denied  map[string]bool // the clients that the old server did not let relay
	sole    soleHost
	// unfiltered counts the recipients whose mail only the old server passed through a content filter, such as filter.
	unfiltered int64
	filter     string
	// unsureTLS counts the messages whose TLS is not in the log, at a virtual server that requires it.
	unsureTLS, signedIn int64
}

func newTally() tally {
	return tally{causes: map[causeKey]*Cause{}, devices: map[deviceKey]*Device{}, denied: map[string]bool{}}
}

func (y *tally) add(m *maillog.Message, t *trial, to []string, verdicts []verdict) {
	y.Messages++
	y.From, y.Until = widen(y.From, y.Until, m.Time)
	if e := t.entrance; e != nil {
		e.messages++
		if m.Client.TLS == maillog.Unknown && e.Spec.GetTls().GetRequired() {
			y.unsureTLS++
		}
		if m.Client.SignedIn && m.Server == "" {
			y.signedIn++
		}
	}
	var different, needMX int64
	for i, v := range verdicts {
		y.Recipients++
		switch v.kind {
		case "":
			y.Same++
			continue
		case NotJudged:
			y.NotJudged++
			if v.needsMX() {
				needMX++
				y.sole.see(v)
			}
		default:
			different++
		}
		y.note(finding{v, m, t, to[i]})
	}
	y.Different += different
	y.device(m, t, len(to), different, needMX)
}

func widen(from, until, t time.Time) (time.Time, time.Time) {
	if t.IsZero() {
		return from, until
	}
	if from.IsZero() || t.Before(from) {
		from = t
	}
	if t.After(until) {
		until = t
	}
	return from, until
}

func (y *tally) note(f finding) {
	key := f.key()
	c := y.causes[key]
	general := c == nil && len(y.causes) >= maxCauses
	if general {
		key.first, key.second = "", ""
		c = y.causes[key]
	}
	subject, name := f.subject()
	if c == nil {
		c = &Cause{Kind: f.kind, Code: f.code, Subject: subject, Example: f.example(), counts: map[string]*int64{}}
		c.Text, c.Cure = f.words()
		if general {
			c.Text = fmt.Sprintf("The report has room for %d causes. This one stands for all further ones like it. %s", maxCauses, c.Text)
		}
		y.causes[key] = c
	}
	c.Recipients++
	c.count(name)
}

// count keeps the frequent names. When there are too many, the rarer half is forgotten, so the
// numbers may be too low from then on.
func (c *Cause) count(name string) {
	if n := c.counts[name]; n != nil {
		*n++
		return
	}
	if len(c.counts) >= maxSubjects {
		c.More = true
		for _, rare := range c.sorted()[maxSubjects/2:] {
			delete(c.counts, rare.Name)
		}
	}
	c.counts[name] = new(int64(1))
}

func (c *Cause) sorted() []Count {
	list := make([]Count, 0, len(c.counts))
	for name, n := range c.counts {
		list = append(list, Count{name, *n})
	}
	slices.SortFunc(list, func(a, b Count) int {
		if a.Recipients != b.Recipients {
			return cmp.Compare(b.Recipients, a.Recipients)
		}
		return cmp.Compare(a.Name, b.Name)
	})
	return list
}

// Report sums up the messages so far.
func (r *Replay) Report(log maillog.Summary) *Report {
	y := &r.tally
	out := y.Report
	out.Log = log
	out.Differences = []*Cause{}
	out.Open = []*Cause{}
	causes := maps.Clone(y.causes)
	smartHost := !r.options.DNS && y.sole.isSmartHost()
	key := (causeKey{kind: NotJudged, code: codeDNS, needsMX: true})
	if smartHost {
		c := y.sole.difference(*causes[key])
		causes[key] = c
		out.Different = out.Different + c.Recipients
		out.NotJudged = out.NotJudged - c.Recipients
	}
	all := slices.SortedFunc(maps.Values(causes), func(a, b *Cause) int {
		return cmp.Or(cmp.Compare(b.Recipients, a.Recipients), cmp.Compare(a.Text, b.Text))
	})
	for _, counted := range all {
		c := new(*counted)
		if c.Most = c.sorted(); len(c.Most) > maxMost {
			c.Most = c.Most[:maxMost]
			c.More = true
		}
		c.warnOfDenied(y.denied)
		if c.Kind == NotJudged {
			out.Open = append(out.Open, c)
		} else {
			out.Differences = append(out.Differences, c)
		}
	}
	out.Unchecked = r.unchecked()
	out.Devices = y.sortedDevices(smartHost)
	return &out
}

func (r *Replay) unchecked() []string {
	list := []string{}
	for _, s := range r.now.servers {
		for _, e := range s.entrances {
			if e.messages > 0 {
				list = append(list, e.unchecked(r.options.DNS)...)
			}
		}
	}
	for rule := range r.now.simulated.Undecided {
		list = append(list, fmt.Sprintf("MailRule/%s: it tests something that the log does not have, so mail was replayed as if the rule did not match.", rule))
	}
	if n := r.tally.unsureTLS; n > 0 && r.before == nil {
		list = append(list,
			fmt.Sprintf("Required TLS: for %s the log does not say whether the client used TLS, so it was assumed.", syntax.Count(n, "message")))
	}
	if n := r.tally.unfiltered; n > 0 {
		list = append(list, fmt.Sprintf("Content filter: the mail for %s went through %s, and Postroad would send it to no scanner.",
			syntax.Count(n, "recipient"), r.tally.filter))
	}
	if n := r.tally.signedIn; n > 0 {
		list = append(list, fmt.Sprintf("Passwords: the clients of %s signed in, and their passwords were taken to be right.", syntax.Count(n, "message")))
	}
	slices.Sort(list)
	return list
}
