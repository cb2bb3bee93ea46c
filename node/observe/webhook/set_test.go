package webhook

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

func secretOf(c byte) string {
	return "whsec_" + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{c}, 32))
}

// rig is a set on a spool in memory. Its receivers verify each request with the specification's library.
type rig struct {
	*Set
	t      *testing.T
	spool  *spool.Spool
	secret string // the file
	stop   func()

	mu       sync.Mutex
	answer   func(ctx context.Context, host, body string) error
	taken    map[string]int // by host and ID
	requests int
}

func newRig(t *testing.T) *rig {
	sp, err := spool.Open("spool", spool.Options{FS: vfs.NewMem(), Logger: zap.NewNop(), MemTable: 2 << 20})
	if err != nil {
		t.Fatal(err)
	}
	g := &rig{t: t, spool: sp, secret: filepath.Join(t.TempDir(), "secret"), taken: map[string]int{}, stop: func() {}}
	g.must(os.WriteFile(g.secret, []byte("\ufeff"+secretOf('a')+"\r\n"), 0o600))
	t.Cleanup(func() { g.stop(); g.must(sp.Close()) })
	return g
}

func (g *rig) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// start starts a new set, as after a restart. Each letter of names is a webhook.
func (g *rig) start(limit int, names string) {
	g.stop()
	g.Set = New(Config{
		Server: "paris", Spool: g.spool, Post: g.post, MaxBacklog: limit, Logger: zap.NewNop(), Waiting: func(context.Context) error { return nil },
	})
	g.configure(names)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { g.Run(ctx) })
	g.stop = func() { cancel(); running.Wait() }
}

func (g *rig) configure(names string) {
	meta := func(c rune) *directoryv1.Metadata {
		return &directoryv1.Metadata{Name: string(c), Guid: mail.GUID{0: byte(c), 15: 0xff}.String()}
	}
	objects := []*directory.Object{{Metadata: meta('o'), Spec: &directoryv1.Object_Organization{Organization: &directoryv1.Organization{}}}}
	for _, c := range names {
		spec := &directoryv1.Webhook{Url: "https://" + string(c) + "/", SecretFiles: []string{g.secret}}
		objects = append(objects, &directory.Object{Metadata: meta(c), Spec: &directoryv1.Object_Webhook{Webhook: spec}})
	}
	conf, err := directory.NewConfiguration(1, objects)
	g.must(err)
	g.Configure(conf)
}

func (g *rig) post(ctx context.Context, to *url.URL, header http.Header, body []byte) (err error) {
	verifier, _ := standard.NewWebhook(secretOf('a'))
	if err := verifier.Verify(body, header); err != nil {
		g.t.Errorf("%v: %s", err, body)
	}
	g.mu.Lock()
	answer := g.answer
	g.requests++
	g.mu.Unlock()
	if answer != nil {
		err = answer(ctx, to.Host, string(body))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.taken[to.Host+" "+header.Get("webhook-id")]++
	}
	return err
}

func (g *rig) answers(f func(ctx context.Context, host, body string) error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.answer = f
}

func status(code int) func(context.Context, string, string) error {
	return func(context.Context, string, string) error {
		return &httppost.Error{Text: fmt.Sprint(code), Status: code}
	}
}

func (g *rig) emit(local string, n int) {
	env := &mail.Envelope{Origin: mail.NewID(time.Now(), [10]byte{})}
	for i := range n {
		g.must(g.Write(g.Notes(mail.DeliveryEvent{Type: mail.DeliveryDelivered, Envelope: env, Recipient: fmt.Sprint(local, i, "@x")}, nil)))
	}
}

// after lets time pass, checks that so many events were taken once each and so many notes are left, and returns the first webhook's status.
func (g *rig) after(d time.Duration, taken, notes int) *nodev1.WebhookStatus {
	g.t.Helper()
	<-time.After(d)
	synctest.Wait()
	left := 0
	g.must(g.spool.Notes(func(spool.Note) { left++ }))
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, n := range g.taken {
		if n > 1 {
			g.t.Errorf("%s was taken %d times", id, n)
		}
	}
	if len(g.taken) != taken || left != notes {
		g.t.Fatalf("%d events taken and %d notes left, want %d and %d; %v", len(g.taken), left, taken, notes, g.Status())
	}
	return append(g.Status(), nil)[0]
}

func TestAReceiverThatIsAwayForADayGetsEveryEvent(t *testing.T) {
	for code, most := range map[int]int{0: 3000, http.StatusServiceUnavailable: 3000, http.StatusInternalServerError: 10_000} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			g.answers(status(code))
			g.start(0, "a")
			g.emit("early", 30)
			g.after(12*time.Hour, 0, 30)
			g.start(0, "a")
			g.emit("late", 30)
			if s := g.after(12*time.Hour, 0, 60); s.GetBacklog() != 60 || s.GetFailingSinceUnixMs() == 0 || s.GetLastError() != fmt.Sprint(code) {
				t.Errorf("status %v", s)
			}
			g.answers(nil)
			if s := g.after(lastRetry+time.Minute, 60, 0); s.GetBacklog()+s.GetFailingSinceUnixMs()+s.GetDropped() != 0 || g.requests > most {
				t.Errorf("answer %d: %d requests, status %v", code, g.requests, s)
			}
		})
	}
}

func TestRefusedEventsBlockNoOthersAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.answers(func(_ context.Context, _, body string) error {
			if strings.Contains(body, "bad") {
				return &httppost.Error{Status: http.StatusBadRequest}
			}
			return nil
		})
		g.start(0, "a")
		g.emit("bad", 20)
		g.after(time.Second, 0, 20)
		g.emit("good", 5)
		g.after(5*time.Second, 5, 20)
		if s := g.after(maxRefused-time.Hour, 5, 20); s.GetFailingSinceUnixMs() != 0 {
			t.Errorf("a receiver that works counts as failing: %v", s)
		}
		if s := g.after(2*time.Hour, 5, 1); s.GetDropped() != 20 { // the note is the count
			t.Errorf("status %v", s)
		}
	})
}

// A proxy may answer with any error while the receiver stops or starts.
func TestAnOutageDoesNotCountAsRefusing(t *testing.T) {
	for _, stopping := range []int{0, http.StatusInternalServerError} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			g.answers(status(stopping))
			g.start(0, "a")
			g.emit("r", 5)
			g.after(time.Minute, 0, 5)
			g.answers(status(0))
			g.after(maxRefused+time.Hour, 0, 5)
			g.answers(status(http.StatusNotFound))
			g.after(time.Hour, 0, 5)
			g.answers(nil)
			g.after(lastRetry+time.Minute, 5, 0)
		})
	}
}

func TestASlowReceiverDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.answers(func(ctx context.Context, host, _ string) error {
			if host == "a" {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		g.start(0, "ab")
		g.emit("r", 100)
		g.after(2*saveEvery, 100, 100)
	})
}

func TestRetryAfterIsHonoured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.answers(func(context.Context, string, string) error {
			return &httppost.Error{Status: http.StatusTooManyRequests, RetryAfter: 5 * time.Minute}
		})
		g.start(0, "a")
		g.emit("r", 1)
		g.after(time.Second, 0, 1)
		g.answers(nil)
		g.after(4*time.Minute, 0, 1)
		g.after(2*time.Minute, 1, 0)
	})
}

func TestAFullBacklogCountsItsDropsAndADeletedWebhookLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = purgeBatch/2 + 10
		g := newRig(t)
		g.answers(status(0))
		g.start(limit, "abc")
		g.emit("r", limit+7)
		g.after(time.Minute, 0, 3*(limit+1))
		g.start(limit, "abc")
		g.Configure(&directory.Configuration{})
		if s := g.after(time.Minute, 0, 3*(limit+1)); s.GetDropped() != 7 || s.GetBacklog() != limit {
			t.Errorf("status after a restart: %v", s)
		}
		late := g.Notes(mail.DeliveryEvent{}, nil)
		g.start(limit+1, "b") // a and c were deleted while the node was down
		g.after(time.Minute, 0, limit+1)
		late = append(late, g.Notes(mail.DeliveryEvent{Type: mail.DeliveryHeld, Envelope: &mail.Envelope{}}, nil)...)
		g.configure("")
		g.after(time.Minute, 0, 0)
		g.must(g.Write(late))
		if len(late) != 1 { // a commit that was under way
			t.Fatalf("notes %v", late)
		}
		g.after(time.Minute, 0, 0)
	})
}

func TestAShortDiskStopsOnlyALargeBacklog(t *testing.T) {
	for _, short := range []bool{false, true} {
		s := &sender{c: &Config{MaxBacklog: MaxBacklog, DiskShort: func() bool { return short }, Logger: zap.NewNop()}}
		s.settings.Store(&settings{})
		for range tightBacklog + 3 {
			if s.admit() {
				s.backlog.add(eventKey{}, time.Now())
			}
		}
		if want := map[bool]int64{true: 3}[short]; s.dropped != want {
			t.Errorf("short %v: %d events were dropped, want %d", short, s.dropped, want)
		}
	}
}

func TestTheOldestEventIsSearchedRarely(t *testing.T) {
	var b backlog
	start := time.UnixMilli(1e12)
	send := func() { e, _, _ := b.next(start.Add(time.Hour)); b.close(e) }
	want := func(after time.Duration, oldest time.Time) {
		t.Helper()
		if got := b.oldest(start.Add(after)); !got.Equal(oldest) {
			t.Errorf("after %v: %v, want %v", after, got, oldest)
		}
	}
	want(0, time.Time{})
	for _, at := range []time.Time{start, start.Add(time.Second)} {
		b.add(keyOf(mail.DeliveryEvent{Envelope: &mail.Envelope{}}, at), at)
	}
	want(0, start)
	send()
	want(oldestEvery-1, start)
	want(oldestEvery, start.Add(time.Second))
	send()
	want(oldestEvery, time.Time{})
}

func TestEventsWaitForAMissingSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.must(os.WriteFile(g.secret, []byte("hunter2"), 0o600))
		g.start(0, "a")
		g.emit("r", 1)
		s := g.after(time.Hour, 0, 1)
		fault := g.Faults()["a"]
		if fault == nil || !strings.Contains(s.GetLastError(), "whsec_") || strings.Contains(fault.Text, "hunter2") || g.requests > 0 {
			t.Errorf("status %v, fault %v, %d requests", s, fault, g.requests)
		}
		g.must(os.WriteFile(g.secret, []byte(secretOf('a')), 0o600))
		g.after(lastRetry+time.Minute, 1, 0)
	})
}

func TestSecretsAreReadAgainAfterASecondAndForATest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		g.start(0, "a")
		g.emit("first", 1)
		g.after(0, 1, 1)
		g.must(os.Remove(g.secret))
		g.emit("soon", 1)
		g.after(2*saveEvery, 2, 0)
		g.emit("late", 1)
		g.after(0, 2, 1)

		g.must(os.WriteFile(g.secret, []byte(secretOf('a')), 0o600))
		g.after(firstRetry, 3, 1)
		g.must(os.Remove(g.secret))
		if r := g.Test(t.Context(), "a"); !strings.Contains(r[0].GetReason(), "does not exist") {
			t.Errorf("the test has used the old secret: %v", r)
		}
	})
}

func TestEachSecretOfARotationVerifies(t *testing.T) {
	dir := t.TempDir()
	body := []byte(`{}`)
	files := []string{filepath.Join(dir, "a"), filepath.Join(dir, "missing"), filepath.Join(dir, "b")}
	for _, c := range []byte("ab") {
		if err := os.WriteFile(filepath.Join(dir, string(c)), []byte(secretOf(c)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	keys, err := readKeys(files)
	if err == nil {
		t.Error("the missing file is not reported")
	}
	for c, want := range map[byte]bool{'a': true, 'b': true, 'c': false} {
		verifier, _ := standard.NewWebhook(secretOf(c))
		if err := verifier.Verify(body, signed(keys, "evt_1", time.Now(), body)); (err == nil) != want {
			t.Errorf("secret %c: %v", c, err)
		}
	}
}

type record map[filter.Field]string

func (r record) Text(f filter.Field) ([]string, bool) { return []string{r[f]}, true }
func (record) Number(filter.Field) (int64, bool)      { return 0, true }

func TestAScannerIsTheEndOnlyIfTheReturnedMailIsNotSelected(t *testing.T) {
	e := mail.DeliveryEvent{Type: mail.DeliveryDelivered, Outcome: mail.Outcome{ToScanner: true}}
	for text, want := range map[string]bool{"": false, "sender = a@x": false, "account = shop": true, "submitter != scanner": true, "account = other": false} {
		spec := &directoryv1.Webhook{Filter: text}
		f, err := directory.WebhookFilter(spec)
		w := settings{filter: f, invalid: err, types: directory.WebhookEvents(spec)}
		if got := w.selects(e, record{filter.Sender: "a@x", filter.Account: "shop", filter.Submitter: "user"}); got != want || err != nil {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestIDsSurviveATakeoverAndTellResentMailApart(t *testing.T) {
	id := func(typ mail.DeliveryEventType, here byte, created, round int64) string {
		env := &mail.Envelope{ID: mail.ID{here}, Origin: mail.ID{1}, Created: time.UnixMilli(created)}
		return keyOf(mail.DeliveryEvent{Type: typ, Envelope: env, Recipient: "a@x", Round: round}, time.UnixMilli(int64(here))).id()
	}
	if id(mail.DeliveryBounced, 1, 5, 1) != id(mail.DeliveryBounced, 2, 5, 3) || id(mail.DeliveryAccepted, 1, 5, 0) != id(mail.DeliveryAccepted, 2, 5, 0) {
		t.Error("a takeover changes an ID")
	}
	if id(mail.DeliveryBounced, 1, 5, 1) == id(mail.DeliveryBounced, 2, 6, 1) || id(mail.DeliveryDeferred, 1, 5, 1) == id(mail.DeliveryDeferred, 1, 5, 2) {
		t.Error("two events have one ID")
	}
	for _, typ := range []mail.DeliveryEventType{mail.DeliveryDeferred, mail.DeliveryHeld} {
		if first := id(typ, 1, 5, mail.RoundWaiting); first != id(typ, 2, 5, mail.RoundWaiting) || first == id(typ, 2, 6, mail.RoundWaiting) {
			t.Errorf("%s: the ID of waiting mail must survive a takeover, and change if the mail is sent again", typ)
		}
	}
}

func TestCauses(t *testing.T) {
	for code, want := range map[string]string{
		"5.1.1": "address", "5.1.8": "sender", "4.2.2": "mailbox-full", "5.2.1": "mailbox", "5.3.4": "too-large", "4.4.7": "expired",
		"4.4.1": "network", "5.7.26": "policy", "5.0.0": "other", "5.99.1": "other",
	} {
		s, _ := mail.ParseStatus(code)
		if got := causeOf(mail.Fail(s, "user unknown")); got != want {
			t.Errorf("%s: %s, want %s", code, got, want)
		}
	}
}

// An application removes an address from its list for the causes address and mailbox, so neither may be a guess.
func TestCausesOfReplies(t *testing.T) {
	const atMail, atRcpt, atData = mail.CommandMail, mail.CommandRcpt, mail.Command(0)
	for _, c := range []struct {
		command     mail.Command
		reply, want string
	}{
		{atRcpt, "550 5.4.1 Recipient address rejected: Access denied. AS(201806281)", "address"},
		{atRcpt, "550 5.1.1 The email account that you tried to reach does not exist. - gsmtp", "address"},
		{atRcpt, "550 5.1.0 Address rejected", "address"},
		{atRcpt, "450 4.1.1 Recipient address rejected: unverified address", "address"},
		{atRcpt, "550 Unrouteable address", "address"},
		{atRcpt, "550 5.5.0 Requested action not taken: mailbox unavailable (S2017062302).", "address"},
		{atMail, "550 5.5.0 Requested action not taken: mailbox unavailable", "protocol"},
		{atRcpt, "550 5.5.0 Sender mailbox unavailable", "protocol"},
		{atRcpt, "550 5.5.0 Bad sequence of commands", "protocol"},
		{atRcpt, "550 5.7.1 Requested action not taken: mailbox unavailable", "policy"},
		{atRcpt, "553 5.3.0 <sender@example.com>... No such user here", "address"},
		{atRcpt, "550 5.2.1 No such user, the account is disabled", "mailbox"},
		{atRcpt, "550 5.2.121 Recipient's per hour message receive limit from specific sender exceeded", "mailbox"},
		{atData, "552 5.2.2 Mailbox full", "mailbox-full"},
		{atRcpt, "452 4.2.2 Out of storage space", "mailbox-full"},
		{atMail, "550 5.1.1 <me@example.org> is unknown", "sender"},
		{atRcpt, "550 5.1.0 <me@example.org>: Sender address rejected: User unknown in virtual mailbox table", "sender"},
		{atRcpt, "553 5.1.8 Domain not found", "sender"},
		{atData, "554 5.2.252 SendAsDenied", "sender"},
		{atData, "554 5.2.270 Message size exceeds maximum size limit.", "too-large"},
		{atData, "552 Message too big", "too-large"},
		{atData, "552 Mailbox is full", "mailbox-full"},
		{atData, "552 User is over quota", "mailbox-full"},
		{atRcpt, "550 5.1.90 You've reached your daily limit for message recipients", "policy"},
		{atData, "550 5.4.5 Daily user sending limit exceeded. - gsmtp", "policy"},
		{atData, "554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException", "policy"},
		{atRcpt, "450 4.2.0 <a@example.com>: Recipient address rejected: Greylisted", "policy"},
		{atMail, "421 4.4.2 Message submission rate for this client has exceeded the configured limit", "policy"},
		{atData, "550 5.7.999 A new rule", "policy"},
		{atMail, "421 4.4.2 Error: timeout exceeded", "network"},
		{atMail, "421 4.3.2 Shutting down", "system"},
		{atRcpt, "550 5.4.1 Relay Access Denied", "other"},
		{atRcpt, "550 5.1.351 Something new", "other"},
		{atData, "554 5.2.999 Something new", "other"},
		{atRcpt, "550 Der Empfänger ist unbekannt", "other"},
		{atRcpt, `550 <"user unknown"@example.com> is not welcome`, "other"},
	} {
		reply, _ := mail.ParseReply(c.reply)
		o := mail.FromReply(reply, "mx.example.com [192.0.2.1]:25")
		o.Command = c.command
		if got := causeOf(o); got != c.want {
			t.Errorf("%s: %s, want %s", c.reply, got, c.want)
		}
		o.Status = mail.StatusExpired
		if got := causeOf(o); got != "expired" {
			t.Errorf("%s: %s after the node's own verdict, want expired", c.reply, got)
		}
	}
}
