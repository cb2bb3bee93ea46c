package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/spool"
)

// acted counts messages by what administrators did with them.
type acted [queue.VerbResend + 1]atomic.Int64

// Act implements admin.Node: it freezes, thaws, deletes, redirects, retries or resends. who goes into
// logs and tracking.
func (qs *mailQueues) Act(ctx context.Context, req *queuev1.ActRequest, who string) (*queuev1.ActResult, error) {
	o, err := qs.orderOf(req, who)
	if err != nil {
		return nil, err
	}
	like := patternOf(req.GetLike())
	if o.Verb != queue.VerbRetry && !namesMail(req) && like == (schedule.QueuePattern{}) {
		return nil, fmt.Errorf("nothing is named: give queues, messages or a filter")
	}
	res := &queuev1.ActResult{Node: qs.node}
	if o.Verb == queue.VerbRetry {
		err = qs.force(req, like, res)
	} else if o.Verb == queue.VerbResend {
		err = qs.resend(ctx, req, who, res)
	} else if like != (schedule.QueuePattern{}) {
		err = qs.actOnPattern(req, like, o, res)
	} else if !req.GetOnMessages() && (o.Verb == queue.VerbFreeze || o.Verb == queue.VerbThaw) {
		err = qs.actOnQueues(req, o, res)
	} else if o.Verb == queue.VerbDelete {
		err = qs.delete(ctx, req, o, who, res)
	} else {
		err = qs.actOnMessages(ctx, req, o, res)
	}
	if err != nil {
		return nil, err
	}
	if res.GetQueues() > 1 && (o.Verb == queue.VerbFreeze || req.GetDryRun()) { // after other actions, mail may have left already
		res.Messages = atMost(qs.stored(), res.GetMessages())
	}
	if !req.GetDryRun() {
		qs.acted[o.Verb].Add(res.GetMessages())
		qs.log.Info("queue_action", zap.Stringer("action", o.Verb), zap.String("who", who), zap.String("reason", req.GetReason()),
			zap.Strings("queues", req.GetQueues()), zap.Strings("ids", req.GetMessages()), zap.String("filter", req.GetFilter()),
			zap.Stringer("like", like), zap.String("to", req.GetTo()),
			zap.Bool("report", req.GetReport()), zap.Int64("queues_touched", res.GetQueues()), zap.Int64("messages", res.GetMessages()),
			zap.Int64("bytes", res.GetBytes()), zap.Int64("later", res.GetLater()), zap.Int64("untold", res.GetUntold()),
			zap.Int64("links", res.GetLinks()), zap.String("error", res.GetError()))
	}
	return res, nil
}

// namesMail says whether a request names queues or messages, or has a filter.
func namesMail(req *queuev1.ActRequest) bool {
	return len(req.GetQueues()) > 0 || len(req.GetMessages()) > 0 || req.GetFilter() != ""
}

// orderOf reads the order of a request, and checks it.
func (qs *mailQueues) orderOf(req *queuev1.ActRequest, who string) (queue.Action, error) {
	o := queue.Action{Note: queue.NoteOf(who, req.GetReason(), time.Now())}
	switch req.GetAction() {
	case queuev1.Action_ACTION_FREEZE:
		o.Verb = queue.VerbFreeze
		o.Hold = ondisk.HoldByHand
	case queuev1.Action_ACTION_THAW:
		o.Verb = queue.VerbThaw
	case queuev1.Action_ACTION_DELETE:
		o.Verb = queue.VerbDelete
		o.Report = req.GetReport()
		o.Status = mail.StatusNotAccepting // as Exchange 2000 does for deleted mail
	case queuev1.Action_ACTION_REDIRECT:
		o.Verb = queue.VerbRedirect
		way, err := qs.orders.Way(req.GetTo())
		if err != nil {
			return o, err
		}
		o.To = way
	case queuev1.Action_ACTION_RETRY:
		o.Verb = queue.VerbRetry
	case queuev1.Action_ACTION_RESEND:
		o.Verb = queue.VerbResend
	default:
		return o, fmt.Errorf("action: must be freeze, thaw, delete, redirect, retry or resend")
	}
	if req.GetReason() == "" && (o.Verb == queue.VerbDelete || o.Verb == queue.VerbRedirect) {
		return o, fmt.Errorf("reason: %s needs one, for the log", o.Verb)
	}
	return o, nil
}

// actOnQueues freezes or thaws whole queues.
func (qs *mailQueues) actOnQueues(req *queuev1.ActRequest, o queue.Action, res *queuev1.ActResult) error {
	meant, err := qs.namedQueues(req)
	if err != nil {
		return err
	}
	kinds := qs.namedKinds(req, o, res)
	var ids, stages []string
	alike := 0
	named := schedule.NewQueueIDs(req.GetQueues())
	for _, q := range meant {
		switch {
		case o.Verb == queue.VerbFreeze && !named[q.ID] && slices.ContainsFunc(kinds, func(id string) bool { return q.Is([]string{id}) }):
			alike++ // it is frozen with its kind
		case q.Whole != (o.Verb == queue.VerbThaw):
			if q.Pattern != "" && o.Verb == queue.VerbThaw && named[q.ID] {
				unaffected(res, q.ID, q.WaitingFor)
			}
			continue // it is so already
		case queue.IsStage(q.ID):
			stages = append(stages, q.ID)
		default:
			ids = append(ids, q.ID)
		}
		res.Messages += q.Messages
	}
	var names []string
	if len(ids) > 0 {
		names, _ = qs.runner.QueueNames(ids)
	}
	_, res.Unknown = qs.runner.QueueNames(req.GetQueues())
	res.Queues = int64(len(names) + len(stages) + max(alike, len(kinds)))
	if req.GetDryRun() || len(names)+len(stages)+len(kinds) == 0 {
		return nil
	}
	qs.freezeOrThaw(names, stages, kinds, o, res)
	return nil
}

// freezeOrThaw changes queues, stages before routing, and kinds of queues.
func (qs *mailQueues) freezeOrThaw(names, stages, kinds []string, o queue.Action, res *queuev1.ActResult) {
	done := 0
	var failed error
	note := func(n int, err error) {
		done += n
		failed = errors.Join(failed, err)
	}
	freeze := o.Verb == queue.VerbFreeze
	for _, kind := range kinds {
		changed, err := qs.freezeOrThawMatching(schedule.QueuePattern{Kind: kind}, o)
		note(0, err)
		if changed {
			done++
		}
	}
	if len(stages) > 0 {
		if freeze {
			note(qs.runner.FreezeStages(stages, o.Note))
		} else {
			note(qs.runner.ThawStages(stages))
		}
	}
	if len(names) > 0 {
		if freeze {
			note(qs.runner.FreezeQueues(names, o.Note))
		} else {
			note(qs.runner.ThawQueues(names))
		}
	}
	res.Queues = max(int64(done), res.Queues)
	if failed != nil {
		res.Error = failed.Error()
	}
}

// freezeOrThawMatching sets or ends the standing freeze of a pattern.
func (qs *mailQueues) freezeOrThawMatching(like schedule.QueuePattern, o queue.Action) (changed bool, err error) {
	if o.Verb == queue.VerbFreeze {
		return qs.runner.FreezeMatching(like, o.Note)
	}
	return qs.runner.ThawMatching(like)
}

// namedKinds are the kinds of queues (local, deferred) that are named as a whole. Freezing a
// kind includes its future queues.
func (qs *mailQueues) namedKinds(req *queuev1.ActRequest, o queue.Action, res *queuev1.ActResult) (kinds []string) {
	for _, id := range req.GetQueues() {
		switch id {
		case schedule.IDLocal, schedule.IDDeferred:
			stands := slices.ContainsFunc(qs.runner.FreezePatterns(), func(s queue.FreezePatternInfo) bool {
				return s.Pattern == schedule.QueuePattern{Kind: id}
			})
			if stands == (o.Verb == queue.VerbThaw) {
				kinds = append(kinds, id)
			}
		case schedule.IDPoison, schedule.IDQuarantine:
			unaffected(res, id, "what is in it is not tried by itself; `queue quarantine` and `queue retry poison` are for it")
		}
	}
	return kinds
}

func unaffected(res *queuev1.ActResult, id, why string) {
	if res.Stays == nil {
		res.Stays = map[string]string{}
	}
	res.Stays[id] = why
}

func patternOf(l *queuev1.Likeness) schedule.QueuePattern {
	return schedule.QueuePattern{Kind: l.GetKind(), Destination: l.GetDestination(), NextHop: l.GetNextHop(), Connector: l.GetConnector()}
}

// actOnPattern freezes or thaws the queues that match a pattern, future ones included.
func (qs *mailQueues) actOnPattern(req *queuev1.ActRequest, like schedule.QueuePattern, o queue.Action, res *queuev1.ActResult) error {
	switch {
	case req.GetOnMessages() || o.Verb != queue.VerbFreeze && o.Verb != queue.VerbThaw:
		return fmt.Errorf("like: only whole queues are frozen and thawed so")
	case len(req.GetQueues()) > 0 || len(req.GetMessages()) > 0 || req.GetFilter() != "":
		return fmt.Errorf("like: name no queues, messages or filter beside")
	case like.Kind != "" && like.Kind != schedule.IDLocal && like.Kind != schedule.IDDeferred:
		return fmt.Errorf("like: kind must be %s or %s", schedule.IDLocal, schedule.IDDeferred)
	}
	like, stands := qs.standing(like)
	if o.Verb == queue.VerbThaw && !stands {
		res.Unknown = append(res.Unknown, like.String())
		return nil
	}
	for _, q := range qs.runner.Matching(like) {
		res.Queues++
		res.Messages += q.Messages
	}
	if req.GetDryRun() {
		return nil
	}
	if _, err := qs.freezeOrThawMatching(like, o); err != nil {
		res.Error = err.Error()
	}
	return nil
}

// standing gives a pattern in the letter case in which it is frozen, if it is.
func (qs *mailQueues) standing(like schedule.QueuePattern) (as schedule.QueuePattern, stands bool) {
	as = like
	for _, s := range qs.runner.FreezePatterns() {
		if s.Pattern == like || !stands && strings.EqualFold(s.Pattern.Flags(), like.Flags()) {
			as = s.Pattern
			stands = true
		}
	}
	return as, stands
}

// namedQueues are the queues that a request names or whose filter matches.
func (qs *mailQueues) namedQueues(req *queuev1.ActRequest) ([]schedule.Info, error) {
	if len(req.GetMessages()) > 0 {
		return nil, fmt.Errorf("messages: whole queues are meant; name queues, or use `message %s`",
			strings.ToLower(strings.TrimPrefix(req.GetAction().String(), "ACTION_")))
	}
	var f *filter.Filter
	if req.GetFilter() != "" {
		var err error
		if f, err = filter.Parse(filter.Queues, req.GetFilter()); err != nil {
			return nil, err
		}
	}
	var meant []schedule.Info
	named := schedule.NewQueueIDs(req.GetQueues())
	for _, q := range qs.runner.List() {
		selected := q.Name != "" && (len(named) == 0 || named.Has(q))
		if (selected || namesStage(q, req)) && f.Match(qs.orders.Record(&q)) {
			meant = append(meant, q)
		}
	}
	return meant, nil
}

// namesStage says whether a request includes a queue before routing.
func namesStage(q schedule.Info, req *queuev1.ActRequest) bool {
	return queue.IsStage(q.ID) && q.ID != schedule.IDPoison && (len(req.GetQueues()) == 0 || slices.Contains(req.GetQueues(), q.ID))
}

// actOnMessages carries out an order on messages, of queues or by their IDs.
func (qs *mailQueues) actOnMessages(ctx context.Context, req *queuev1.ActRequest, o queue.Action, res *queuev1.ActResult) error {
	sel := queue.Selection{Queues: req.GetQueues()}
	if req.GetFilter() != "" {
		f, err := filter.Parse(filter.Messages, req.GetFilter())
		if err != nil {
			return err
		}
		sel.Match = qs.orders.Match(f)
		sel.Holds = queue.HoldsNamed(f)
	}
	var err error
	if sel.IDs, res.Unknown, err = qs.messagesNamed(ctx, req.GetMessages()); err != nil {
		return err
	}
	if len(req.GetMessages()) > 0 && len(sel.IDs) == 0 {
		return nil // a selection without IDs would mean all
	}
	if len(sel.Queues) > 0 {
		_, unknown := qs.runner.QueueNames(sel.Queues)
		res.Unknown = append(res.Unknown, unknown...)
		if slices.Contains(sel.Queues, schedule.IDQuarantine) {
			unaffected(res, schedule.IDQuarantine, "what is in it was set aside; `queue quarantine release` and `delete` are for it")
		}
	}
	t, err := qs.runner.Act(ctx, sel, o, req.GetDryRun())
	res.Messages = int64(t.Messages)
	res.Recipients = int64(t.Recipients)
	res.Bytes = t.Octets
	res.Later = int64(t.InFlight)
	res.Untold = int64(t.Unreported)
	for why, n := range t.Refused {
		if res.Refused == nil {
			res.Refused = map[string]int64{}
		}
		res.Refused[why] = int64(n)
	}
	for _, id := range t.Unknown {
		res.Unknown = append(res.Unknown, id.String())
	}
	for _, id := range t.Sample {
		res.Sample = append(res.Sample, id.String())
	}
	if err != nil {
		res.Error = err.Error()
	}
	return nil
}

// parseNames sorts the names of messages into queue IDs and Message-IDs.
func parseNames(names []string) (ids []mail.ID, headers []string, err error) {
	for _, name := range names {
		if id, err := mail.ParseID(name); err == nil {
			ids = append(ids, id)
		} else if strings.ContainsAny(name, "<@") && messageKey(name) != "" {
			headers = append(headers, name)
		} else {
			return nil, nil, fmt.Errorf("message %q: this is no queue ID and no <Message-ID>; `postroadctl queue messages -o wide` shows both", name)
		}
	}
	return ids, headers, nil
}

// messagesNamed reads queue IDs and Message-IDs. Unknown are the Message-IDs that no message has.
func (qs *mailQueues) messagesNamed(ctx context.Context, names []string) (ids []mail.ID, unknown []string, err error) {
	ids, headers, err := parseNames(names)
	if len(headers) == 0 {
		return ids, nil, err
	}
	copies, err := qs.copiesOf(ctx, headers)
	for _, name := range headers {
		found := copies[messageKey(name)]
		ids = append(ids, found...)
		if len(found) == 0 {
			unknown = append(unknown, name)
		}
	}
	slices.SortFunc(ids, func(a, b mail.ID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(ids), unknown, err
}

// copiesOf finds all messages with one of the Message-IDs, by messageKey, in one pass.
func (qs *mailQueues) copiesOf(ctx context.Context, headers []string) (map[string][]mail.ID, error) {
	copies := map[string][]mail.ID{}
	for _, name := range headers {
		copies[messageKey(name)] = nil
	}
	search := queue.Search{Limit: 10_000, Budget: showBudget}
	if len(headers) == 1 {
		search.Filter, _ = withMessageID(headers[0]) // it only saves time
	}
	for ctx.Err() == nil {
		page, err := qs.runner.Find(search)
		for _, m := range page.Messages {
			key := messageKey(m.MessageID)
			if ids, wanted := copies[key]; wanted {
				copies[key] = append(ids, m.ID)
			}
		}
		if err != nil || page.Next == nil {
			return copies, err
		}
		search.After = *page.Next
	}
	return nil, ctx.Err()
}

// Acted counts the messages that administrators touched since the start, by what
// they did.
func (qs *mailQueues) Acted() map[string]int64 {
	all := map[string]int64{}
	for _, v := range []queue.Verb{queue.VerbFreeze, queue.VerbThaw, queue.VerbDelete, queue.VerbRedirect, queue.VerbRetry, queue.VerbResend} {
		all[v.String()] = qs.acted[v].Load()
	}
	return all
}

// force retries the queues of a request now; if it names none, all whose links wait after a
// failure.
func (qs *mailQueues) force(req *queuev1.ActRequest, like schedule.QueuePattern, res *queuev1.ActResult) error {
	var meant []schedule.Info
	err := error(nil)
	switch {
	case req.GetOnMessages():
		return errors.New("retry: a connection is forced for queues; name queues")
	case like != (schedule.QueuePattern{}) && namesMail(req):
		return errors.New("like: name no queues, messages or filter beside")
	case like != (schedule.QueuePattern{}):
		meant = qs.runner.Matching(like)
	case !namesMail(req):
		f := qs.runner.Retry(nil, req.GetDryRun())
		probed := qs.probeDown(func(string) bool { return true }, req.GetDryRun())
		res.Links = int64(f.Links + len(probed))
		res.Queues = int64(f.Queues)
		res.Messages = f.Messages
		return nil
	default:
		if meant, err = qs.namedQueues(req); err != nil {
			return err
		}
		_, res.Unknown = qs.runner.QueueNames(req.GetQueues())
	}
	probed := qs.probeDown(func(name string) bool {
		return name == like.Connector || slices.ContainsFunc(meant, func(q schedule.Info) bool { return q.Connector == name })
	}, req.GetDryRun())
	ids := []string{}
	for _, q := range meant {
		if why := notForced(q); why == "" {
			ids = append(ids, q.ID)
		} else if len(req.GetQueues()) > 0 && (q.State == schedule.Frozen || !slices.Contains(probed, q.Connector)) {
			unaffected(res, q.ID, why) // a filter's other queues are left out in silence
		}
	}
	for _, id := range req.GetQueues() {
		switch id {
		case schedule.IDPoison:
			ids = append(ids, id)
		case schedule.IDQuarantine:
			unaffected(res, id, "what is in it was set aside; `queue quarantine release` puts it back")
		}
	}
	f := qs.runner.Retry(ids, req.GetDryRun())
	res.Links = int64(f.Links + len(probed))
	res.Queues = int64(f.Queues)
	res.Messages = f.Messages
	return nil
}

// notForced is why a retry would change nothing for a queue; "": it may.
func notForced(q schedule.Info) string {
	switch {
	case q.State == schedule.Frozen:
		return "it is frozen, and waits for " + q.WaitingFor
	case q.Messages > 0 && (q.Kind == schedule.KindUnreachable || q.Kind == schedule.KindReroute):
		return "there is no connection to force: it waits for " + q.WaitingFor
	}
	return ""
}

// Quarantine implements admin.Node: it releases or deletes messages in quarantine.
func (qs *mailQueues) Quarantine(req *queuev1.QuarantineRequest) *queuev1.QuarantineResponse {
	names := req.GetMessages()
	if req.GetAll() {
		for _, m := range qs.runner.Quarantined() {
			names = append(names, m.ID.String())
		}
	}
	act := qs.runner.Release
	if req.GetDelete() {
		act = qs.runner.Discard
	}
	resp := &queuev1.QuarantineResponse{Failed: map[string]string{}}
	for _, name := range names {
		id, err := mail.ParseID(name)
		if err == nil {
			err = act(id)
		}
		switch {
		case errors.Is(err, spool.ErrNotFound):
			resp.Failed[name] = "it is not set aside on this node; `postroadctl queue messages quarantine` lists those that are"
		case err != nil:
			resp.Failed[name] = err.Error()
		default:
			resp.Messages = append(resp.Messages, name)
		}
	}
	return resp
}

// Freezes implements admin.Node: freeze patterns, which apply to future queues too, and the
// stop of all outbound mail.
func (qs *mailQueues) Freezes() (list []*queuev1.StandingFreeze) {
	for _, s := range qs.runner.FreezePatterns() {
		list = append(list, &queuev1.StandingFreeze{
			Node: qs.node, By: s.Note.By, Reason: s.Note.Reason, SinceUnixMs: s.Note.At, Queues: int64(s.Queues),
			Messages: atMost(qs.stored(), s.Messages),
			Like:     &queuev1.Likeness{Kind: s.Pattern.Kind, Destination: s.Pattern.Destination, NextHop: s.Pattern.NextHop, Connector: s.Pattern.Connector},
		})
	}
	if stop := qs.runner.Outbound(); stop != nil {
		queues, messages := qs.outboundMail()
		list = append(list, &queuev1.StandingFreeze{Node: qs.node, By: stop.By, Reason: stop.Reason, SinceUnixMs: stop.At,
			Queues: queues, Messages: messages, Like: &queuev1.Likeness{Kind: "outbound"}})
	}
	return list
}

// outboundMail counts the queues that leave this server, and their messages.
func (qs *mailQueues) outboundMail() (queues, messages int64) {
	for _, q := range qs.runner.List() {
		if q.Remote {
			queues++
			messages += q.Messages
		}
	}
	return queues, atMost(qs.stored(), messages)
}

// Outbound implements admin.Node: it stops or resumes everything that leaves this server.
func (qs *mailQueues) Outbound(req *queuev1.OutboundRequest, who string) (*queuev1.OutboundResult, error) {
	if req.GetDisable() && req.GetReason() == "" {
		return nil, fmt.Errorf("reason: to disable outbound mail needs one, for the log and for those who look at the queues")
	}
	res := &queuev1.OutboundResult{Node: qs.node, Disabled: req.GetDisable(), WasDisabled: qs.runner.Outbound() != nil}
	res.Queues, res.Messages = qs.outboundMail()
	if req.GetDryRun() || !req.GetDisable() && !res.GetWasDisabled() {
		return res, nil
	}
	var note *ondisk.Note
	if req.GetDisable() {
		n := queue.NoteOf(who, req.GetReason(), time.Now())
		note = &n
	}
	if err := qs.runner.SetOutbound(note); err != nil {
		return nil, err
	}
	qs.log.Info("outbound_changed", zap.Bool("disabled", req.GetDisable()), zap.String("who", who),
		zap.String("reason", req.GetReason()), zap.Int64("queues_touched", res.GetQueues()), zap.Int64("messages", res.GetMessages()))
	return res, nil
}

// Stopped says what is frozen on this node.
type Stopped struct {
	Queues   int              // frozen as a whole
	Messages map[string]int64 // held one by one: by "hand", by a rule's name, or by "block/NAME"
	Outbound bool             // disabled
}

// Stopped counts what administrators and mail rules hold back.
func (qs *mailQueues) Stopped() Stopped {
	s := Stopped{Messages: map[string]int64{ondisk.HoldByHand: 0}, Outbound: qs.runner.Outbound() != nil}
	var held map[string]int64
	s.Queues, held = qs.runner.Stopped()
	for hold, n := range held {
		s.Messages[cmp.Or(ondisk.RuleOf(hold), hold)] += n
	}
	return s
}
