package pipeline

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/inbound/dequeue"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/outbound/deliver"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Dequeuer fetches mail from the providers that the connectors of this node name. It gives
// package dequeue its tasks, the SMTP client and the virtual servers.
type Dequeuer struct {
	p        *Pipeline
	fetcher  *dequeue.Fetcher
	requests *prometheus.CounterVec
	messages *prometheus.CounterVec
}

func newDequeuer(p *Pipeline) *Dequeuer {
	f := &Dequeuer{
		p: p,
		requests: promauto.With(p.Metrics).NewCounterVec(prometheus.CounterOpts{
			Name: "postroad_dequeue_requests_total", Help: "Requests to providers for the mail that they hold (ETRN, ATRN, TURN), by result.",
		}, []string{"connector", "method", "result"}),
		messages: promauto.With(p.Metrics).NewCounterVec(prometheus.CounterOpts{
			Name: "postroad_dequeue_messages_total", Help: "Messages received from a provider with ATRN or TURN.",
		}, []string{"connector"}),
	}
	f.fetcher = dequeue.New(dequeue.Config{Tasks: f.tasks, Ask: f.ask, Told: f.told, Now: time.Now})
	return f
}

// RunDequeue fetches mail from providers by the clock until ctx ends.
func (p *Pipeline) RunDequeue(ctx context.Context) error { return p.Dequeuer.fetcher.Run(ctx) }

// Now runs a task at once and waits for its result.
func (f *Dequeuer) Now(ctx context.Context, t dequeue.Task) (dequeue.Report, error) {
	return f.fetcher.Now(ctx, t)
}

// tasks are the connectors for which this node is the bridgehead whose turn it is.
func (f *Dequeuer) tasks() []dequeue.Task {
	var list []dequeue.Task
	for _, c := range f.p.Catalog.Config().SMTPConnectors() {
		if c.Spec.GetDequeue() == nil {
			continue
		}
		if s, ok := f.p.Table.Turn(c.GUID); ok && s == f.p.member.guid() {
			t, _ := f.Task(c)
			list = append(list, t)
		}
	}
	return list
}

// Task is how a connector fetches mail; false: it does not.
func (f *Dequeuer) Task(c directory.SMTPConnector) (dequeue.Task, bool) {
	d, ok := f.p.Catalog.Config().Dequeuing(c.Spec)
	if !ok {
		return dequeue.Task{}, false
	}
	t := dequeue.Task{
		Connector: c.GUID, Name: c.Name, Verb: verbOf(d.Method), What: d.What, Hop: f.p.Table.Provider(c, d),
		Interval: d.Interval, WithDelivery: d.WithDelivery, VirtualServer: d.VirtualServer,
	}
	if d.Week != nil {
		t.Open = &mail.Timetable{Name: d.Week.Name, Open: d.Week.Open, Location: d.Week.Location}
	}
	return t, true
}

func verbOf(m directoryv1.DequeueMethod) mail.Dequeuing {
	switch m {
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_ETRN:
		return mail.ETRN
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_ATRN:
		return mail.ATRN
	case directoryv1.DequeueMethod_DEQUEUE_METHOD_TURN:
		return mail.TURN
	}
	return mail.NoDequeuing
}

func (f *Dequeuer) ask(ctx context.Context, t dequeue.Task) (r dequeue.Report) {
	var served error
	remote, answers, err := f.p.Agent.Request(ctx, t.Hop, deliver.Request{Verb: t.Verb, What: t.What, Take: func(ctx context.Context, conn net.Conn) {
		r.Messages, served = f.p.Servers.ServeTurned(ctx, t.VirtualServer, conn)
	}})
	r.Remote = remote
	r.Err = errors.Join(withFix(err), served)
	for _, a := range answers {
		r.Answers = append(r.Answers, dequeue.Answer{What: a.What, Reply: a.Reply})
	}
	return r
}

// withFix adds the fix for a host that is not trusted with the password. No check of doctor connects to the host that mail is fetched from.
func withFix(err error) error {
	refusal, ok := errors.AsType[*deliver.ConnectError](err)
	if !ok || !phrase.PasswordNeedsVerified.In(refusal.Outcome.Text) {
		return err
	}
	steps, command := refusal.Fix()
	return fmt.Errorf("%w; %s", err, cure.Fix{Steps: steps, Command: command})
}

func (f *Dequeuer) told(r dequeue.Report) {
	method := r.Task.Verb.String()
	f.requests.WithLabelValues(r.Task.Name, method, r.Outcome().String()).Inc()
	f.messages.WithLabelValues(r.Task.Name).Add(float64(r.Messages))
	log := f.p.Logger.Named("dequeue").With(zap.String("connector", r.Task.Name), zap.String("method", method), zap.String("remote", r.Remote))
	for _, a := range r.Answers {
		log.Info("dequeue_answered", zap.String("what", a.What), zap.Stringer("reply", a.Reply), zap.Stringer("result", a.Outcome()))
	}
	switch {
	case r.Err != nil:
		log.Warn("dequeue_failed", zap.Error(r.Err))
	case r.Task.Verb.Turns():
		log.Info("dequeue_done", zap.Int("messages", r.Messages))
	}
}

// delivered may start a fetch after a delivery. It runs for each message, so it checks the
// cheap conditions first.
func (f *Dequeuer) delivered(h mail.Hop) {
	if h.Connector.IsZero() || h.Kind != mail.HopSmartHost && h.Kind != mail.HopMX {
		return
	}
	if c, ok := f.p.Catalog.Config().SMTPConnectorByGUID(h.Connector); ok && c.Spec.GetDequeue().GetWithDelivery() {
		f.fetcher.Delivered(h.Connector)
	}
}
