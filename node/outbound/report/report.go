// Package report decides which bounces, notices and journal copies a node sends, and to whom.
// It limits their rate, and keeps the mail that cannot be returned. Package dsn writes the text.
package report

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/counts"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// Submitter accepts a report like any other message.
type Submitter interface {
	Prepare(*mail.Submission, io.Reader) (spool.Incoming, error)
	Submit(*mail.Submission, io.Reader) error
}

// Config of a Writer.
type Config struct {
	Submitter  Submitter
	Directory  func() *directory.Configuration
	Postmaster func(*directory.Configuration) (mail.Address, bool)
	Genuine    func(*mail.Envelope) bool // its reverse path is not forged; nil: nobody knows
	Hostname   string
	Server     string // name of this node's Server object
	Badmail    string // folder where the configuration names none
	Skipped    string // file that counts the bounces that have skipped badmail
	Counts     string // file that keeps the counts of the rate limits over a restart
	Logger     *zap.Logger

	// Routes foresees where mail goes. nil: nobody knows.
	Routes Routes
	// Lookup finds a recipient by the key of an address. nil: nobody knows.
	Lookup func(key string) (*directory.Object, bool, error)
	// Addressee is who gets a report, and whether an administrator has named the address; nil: the sender.
	Addressee func(*mail.Envelope, []mail.Target, []mail.Outcome, mail.Content) (_ mail.Address, named bool)
	// KeepFailed keeps failed mail so that it can be sent again, and reports whether it is on disk with all these
	// recipients. suppressed says that a rate limit has stopped its bounce. nil: nothing keeps failed mail.
	KeepFailed func(_ *mail.Envelope, _ []mail.Target, _ []mail.Outcome, _ mail.Content, suppressed bool) (kept bool, _ error)
	// HasFailed reports whether a message is in this node's failed mail now. nil: no bounce skips badmail.
	HasFailed func(mail.ID) bool
	// Room measures the disk of the folder Badmail. nil: there is always room.
	Room func() badmail.Room
}

// Writer writes delivery status notifications. They are submitted like any message, in the
// transaction that settles the outcomes they report.
type Writer struct {
	Config
	bound   dsn.Bound
	metrics *reportMetrics

	badmailLocks [64]sync.Mutex // by message
	skippedLock  sync.Mutex
	scarceLock   sync.Mutex // for badmail while space is short, so that two messages do not count on the same room
}

// New goes on with the counts of the last run, so that a restart gives a flood of reports no new
// allowance. A file that cannot be read is no reason not to start.
func New(c Config, metrics prometheus.Registerer) *Writer {
	r := &Writer{Config: c, metrics: newReportMetrics(metrics)}
	if err := counts.Restore(&r.bound, r.Counts, time.Now()); err != nil {
		r.Logger.Warn("report_counts_unreadable", zap.String("path", r.Counts), zap.Error(err), zap.String("cure", "none needed: counting begins anew"))
	}
	return r
}

// Report makes the reports that are due for these recipients. dsn.Success includes "relayed".
func (r *Writer) Report(kind dsn.Kind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) ([]spool.Incoming, error) {
	if env.IsProbe() {
		return nil, nil // NOTIFY=NEVER is lost at a virtual server that does not offer DSN.
	}
	var earlier original // of a bounce that has failed itself
	if kind == dsn.Failure {
		earlier = r.keptOriginal(env, content)
	}
	if earlier.spam || kind == dsn.Failure && hasMark(env, content, delayField) {
		return nil, nil // Its recipient is probably forged, so nobody needs to hear of it. Tracking has the failure.
	}
	if kind == dsn.Failure && hasMark(env, content, copiedField) {
		if earlier.isKept() { // It is not counted as badmail, or each bounce to a device would raise an alert.
			r.logUndeliverable(env, reasons(targets, outcomes), earlier)
			return nil, nil
		}
		return nil, r.keepAsBadmail(env, targets, outcomes, content) // It may have the only copy of the text.
	}
	spam, err := r.keepSpam(kind, env, targets, outcomes, content)
	if err != nil || spam && env.From.IsZero() { // The postmaster needs neither a notice nor a second copy in badmail.
		return nil, err
	}
	var drafts []draft
	var unreported []int
	for _, p := range r.split(env, targets, outcomes, content) {
		a := r.preferAuthor(env, p.addressee, content)
		for kind, list := range byKind(kind, pick(targets, p.indexes), pick(outcomes, p.indexes)) {
			more, suppressed, err := r.one(kind, env, a, list, content, earlier, spam)
			if err != nil {
				return nil, err
			}
			drafts = append(drafts, more...)
			if suppressed {
				unreported = append(unreported, p.indexes...)
			}
		}
	}
	if kind != dsn.Failure {
		return r.prepare(drafts, original{})
	}
	if spam {
		return r.prepare(drafts, original{env.ID, r.Server, true})
	}
	if earlier.isKept() {
		all, err := r.prepare(drafts, earlier) // the notice to the postmaster may be refused too
		if err == nil {
			err = r.skipBadmail(env, targets, outcomes, earlier)
		}
		if err != nil {
			discard(all)
			return nil, err
		}
		return all, nil
	}
	// The message is kept last (see keep), so its bounces are prepared again if they turn out to claim too much.
	var expected original
	if r.Directory().FailedMail().Keep && !env.System {
		expected = original{id: env.ID, server: r.Server}
	}
	all, err := r.prepare(drafts, expected)
	if err != nil {
		return nil, err
	}
	kept, err := r.keep(env, targets, outcomes, content, unreported)
	if err != nil {
		discard(all)
		return nil, err
	}
	if expected.isKept() && !kept {
		discard(all)
		return r.prepare(drafts, original{})
	}
	return all, nil
}

// draft is a report that is not in the spool yet.
type draft struct {
	envelope mail.Envelope
	text     []byte
}

// prepare writes the bodies of all reports, or of none.
func (r *Writer) prepare(drafts []draft, kept original) (all []spool.Incoming, _ error) {
	for _, d := range drafts {
		text := io.MultiReader(strings.NewReader(kept.field()), bytes.NewReader(d.text))
		in, err := r.Submitter.Prepare(&mail.Submission{Envelope: &d.envelope, By: r.Hostname}, text)
		if err != nil {
			discard(all)
			return nil, err
		}
		all = append(all, in)
	}
	return all, nil
}

func discard(list []spool.Incoming) {
	for _, i := range list {
		i.Body.Discard()
	}
}

// byKind sorts recipients into reports: a success at a host that does not report
// is "relayed" (RFC 3461 section 5.2.2), and so is one that is traced (RFC 2852).
func byKind(kind dsn.Kind, targets []mail.Target, outcomes []mail.Outcome) map[dsn.Kind][]dsn.Recipient {
	all := make(map[dsn.Kind][]dsn.Recipient)
	for i, t := range targets {
		k := kind
		if kind == dsn.Success && (outcomes[i].Relayed || outcomes[i].Traced) {
			k = dsn.Relayed
		}
		all[k] = append(all[k], dsn.Recipient{Target: t, Outcome: outcomes[i]})
	}
	return all
}

// one makes one report. It is suppressed if it was due, and a bound was reached.
func (r *Writer) one(kind dsn.Kind, queued *mail.Envelope, a addressee, list []dsn.Recipient, content mail.Content,
	kept original, spam bool) (_ []draft, suppressed bool, err error) {
	env := new(*queued)
	env.From, env.Local = a.to, env.Local || a.named
	returned, complete, err := head(content)
	if err != nil {
		return nil, false, err
	}
	// The sender may be forged, even a subject can be spam, and the report carries our signature.
	if spam || env.Quarantine != "" || authenticate.ParseSummary(env.Authentication).Failed() {
		returned, complete = nil, false
	}
	conf := r.Directory()
	now := time.Now()
	postmaster, _ := r.Postmaster(conf)
	if kind == dsn.Failure && env.From.IsZero() {
		list = notices(env, list, postmaster)
	}
	in := dsn.Input{
		Kind: kind, Envelope: env, Sender: queued.From, Named: a.named, Recipients: list,
		ReportingMTA: r.Hostname, Organization: conf.Organization().Name,
		ID: newID(now), Now: now, Original: returned, Complete: complete, Postmaster: postmaster, From: From(conf),
		KeptID: kept.id, KeptOn: kept.server,
	}
	in.Untrusted = !a.named && isUntrustedReader(conf, env, content)
	if kind == dsn.Failure {
		r.limitReturn(conf, &in, queued, a)
	}
	text, report, ok := dsn.Report(in)
	if !ok {
		return nil, false, nil
	}
	if kind != dsn.Failure && kind != dsn.Delay && conf.FormatFor(report.Recipients[0].Address.Domain).Spec.GetNoDeliveryReports() {
		return nil, false, nil
	}
	report.VirtualServer = env.VirtualServer // whose settings hold for it, too
	to := report.Recipients[0].Address
	trusted := !a.named && r.isTrustedSender(conf, queued, to, content)
	if r.over(kind.String(), env.ID, reportLimits(conf, kind, trusted), to, sourceOf(env)) {
		return nil, true, nil
	}
	report.Local = report.Local || r.Genuine != nil && r.Genuine(env)
	if kind == dsn.Delay {
		report.Delayed = delayedMail(env, list)
	}
	return r.withCopies(conf, in, draft{report, text}, a.copyTo, trusted), false, nil
}

// head reads as much of the original as a report may return.
func head(content mail.Content) (b []byte, complete bool, err error) {
	rd, err := content.Open()
	if err != nil {
		return nil, false, err
	}
	defer rd.Close()
	b, err = io.ReadAll(io.LimitReader(rd, dsn.MaxReturn+1))
	if err != nil {
		return nil, false, err
	}
	return b, len(b) <= dsn.MaxReturn, nil
}

func newID(now time.Time) mail.ID {
	var b [10]byte
	_, _ = rand.Read(b[:]) // never fails, see crypto/rand
	return mail.NewID(now, b)
}

// quarantineNotice is the kind, in metrics, of the message that tells the postmaster about
// the quarantine.
const quarantineNotice = "quarantine"

var errNoPostmaster = errors.New("the organisation names no postmaster and has no domain of its own")

// Quarantined tells the postmaster of a quarantined message. Beyond the rate limits, as when a disk
// loses many messages at once, it writes none for now.
func (r *Writer) Quarantined(id mail.ID, a codec.Damage) (mail.ID, error) {
	conf := r.Directory()
	now := time.Now()
	postmaster, ok := r.Postmaster(conf)
	if !ok {
		return mail.ID{}, errNoPostmaster
	}
	if r.over(quarantineNotice, id, reportLimits(conf, dsn.Failure, false), postmaster, "") {
		return mail.ID{}, nil
	}
	text, env := dsn.Notice{
		Postmaster: postmaster, ReportingMTA: r.Hostname, Organization: conf.Organization().Name, Server: r.Server, ID: newID(now), Now: now,
		Message: id, Origin: a.Origin, MessageID: a.MessageID, Sender: a.Sender, Recipients: a.Recipients, Size: a.Size,
		At: a.At, Reason: a.Reason, Crashed: a.Crashed,
	}.Write()
	if err := r.Submitter.Submit(&mail.Submission{Envelope: &env, By: r.Hostname}, bytes.NewReader(text)); err != nil {
		return mail.ID{}, err
	}
	return env.ID, nil
}

// Save writes the counts of the rate limits to disk.
func (r *Writer) Save(now time.Time) {
	if err := counts.Save(&r.bound, r.Counts, now); err != nil {
		r.Logger.Warn("report_counts_not_saved", zap.String("path", r.Counts), zap.Error(err))
	}
}

// reportMetrics count by kind of report and, for those not sent, by the bound.
type reportMetrics struct {
	made       *prometheus.CounterVec
	suppressed *prometheus.CounterVec
	kept       prometheus.Counter
}

func newReportMetrics(r prometheus.Registerer) *reportMetrics {
	m := &reportMetrics{
		made: promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "postroad_reports_total",
			Help: "Bounces and other reports that the node wrote, by kind."}, []string{"kind"}),
		suppressed: promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "postroad_reports_suppressed_total",
			Help: "Bounces and other reports that were not sent because a rate limit was reached."}, []string{"kind", "bound"}),
		kept: promauto.With(r).NewCounter(prometheus.CounterOpts{Name: "postroad_badmail_total", Help: "Messages that could be neither delivered nor bounced."}),
	}
	for _, bound := range []string{dsn.BySender, dsn.BySource, dsn.ByTotal} { // an alert rule sees no increase in a new series
		m.suppressed.WithLabelValues(dsn.Failure.String(), bound)
	}
	return m
}

// notices selects the recipients whose loss is reported to the postmaster: those of a message
// without a sender, such as a bounce that could not be delivered. Mail to the postmaster is
// left out, or each notice would cause the next.
func notices(env *mail.Envelope, list []dsn.Recipient, postmaster mail.Address) []dsn.Recipient {
	var lost []dsn.Recipient
	for _, rcpt := range list {
		if !leadsTo(env, rcpt.Target, postmaster) {
			rcpt.Target.Notify = 0 // what its sender, who is nobody, wanted to hear
			lost = append(lost, rcpt)
		}
	}
	return lost
}

func leadsTo(env *mail.Envelope, t mail.Target, a mail.Address) bool {
	addresses := []mail.Address{t.Address}
	originals := []string{t.Original}
	if t.Recipient >= 0 && t.Recipient < len(env.Recipients) {
		rcpt := env.Recipients[t.Recipient]
		addresses = append(addresses, rcpt.Address)
		originals = append(originals, rcpt.Original)
	}
	return slices.ContainsFunc(addresses, func(b mail.Address) bool { return b.Key() == a.Key() || strings.EqualFold(b.Local, "postmaster") }) ||
		slices.ContainsFunc(originals, func(s string) bool { return strings.EqualFold(s, a.Original()) })
}

// BadmailFolders are the folders in which this node keeps badmail.
func (r *Writer) BadmailFolders() []string {
	folders := []string{r.Badmail}
	for _, v := range r.Directory().VirtualServersOf(r.Server) {
		if f := v.Spec.GetBadmailDirectory(); f != "" && !slices.Contains(folders, f) {
			folders = append(folders, f)
		}
	}
	return folders
}

// Journal is queue.Config.Journal. No bound of reports holds for it. It has no sender, so one that
// fails is kept as badmail, and the postmaster hears of it.
func (r *Writer) Journal(to mail.Address, env *mail.Envelope, targets []mail.Target, content mail.Content) (spool.Incoming, error) {
	rd, err := content.Open()
	if err != nil {
		return spool.Incoming{}, err
	}
	defer rd.Close()
	var seen bytes.Buffer
	fields, _, err := header.Read(io.TeeReader(rd, &seen))
	if err != nil {
		return spool.Incoming{}, err
	}
	now := time.Now()
	postmaster, _ := r.Postmaster(r.Directory())
	text, report := dsn.Journal{
		To: to, Postmaster: postmaster, ReportingMTA: r.Hostname, ID: newID(now), Now: now,
		Envelope: env, Targets: targets, Header: fields,
	}.Wrap(io.MultiReader(&seen, rd))
	in, err := r.Submitter.Prepare(&mail.Submission{Envelope: &report, By: r.Hostname}, text)
	if err == nil {
		r.metrics.made.WithLabelValues("journal").Inc()
	}
	return in, err
}
