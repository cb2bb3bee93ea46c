package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Whereabouts says where a message is, for a reader who does not know SMTP.
type Whereabouts struct {
	Word, Sentence string
	// Reply is the reply of the other host or the reason, and Meaning explains its status code.
	Reply, Meaning string
	// TLS is that of the last attempt, if one is known.
	TLS string
}

// WhereIs puts the last state of some recipients into plain words.
func WhereIs(o *trackingv1.Outcome) Whereabouts {
	e := o.GetEvent()
	node := e.GetNode()
	at := time.UnixMicro(e.GetTimeUnixUs()).Format("2 January at 15:04 MST")
	w := Whereabouts{Reply: eventDetail(e), TLS: tlsText(departureTLS(o))}
	say := func(word, format string, args ...any) {
		w.Word = word
		w.Sentence = fmt.Sprintf(format, args...)
	}
	switch o.GetState() {
	case trackingv1.State_STATE_DELIVERED:
		say("Delivered", "On %s, the message was put into the mailbox on %s.", at, node)
	case trackingv1.State_STATE_SENT:
		say("Sent", "The mail server %s accepted the message on %s.", e.GetPeer(), at)
		w.Meaning = "If the recipient cannot find it, check the spam folder, and then ask the administrator of that server."
	case trackingv1.State_STATE_QUEUED:
		say("Queued", "The message is queued on %s. You do not need to send it again.", node)
		w.Reply = "" // the detail explains the choice of a route, and not the wait
	case trackingv1.State_STATE_DEFERRED:
		say("Deferred",
			"The message is queued on %s, because an attempt to deliver it failed on %s. The server retries automatically, so you do not need to send it again.",
			node, at)
	case trackingv1.State_STATE_HELD:
		say("Frozen", "The message has been frozen on %s since %s. It stays there until an operator or an administrator thaws it, or its cause ends.", node, at)
	case trackingv1.State_STATE_FAILED:
		say("Not delivered", "On %s, the server %s gave up on the message. It will not be tried again.", at, node)
		if e.GetSource() == mail.SourceRule {
			say("Discarded", "On %s, a mail rule discarded the message on %s. The sender was not notified.", at, node)
			return w
		}
		if e.GetSource() == mail.SourceObsolete {
			say("Dropped", "On %s, the server %s dropped this delay notice, because the delayed message was no longer queued there.", at, node)
			return w
		}
		if e.GetSource() == "ADMIN" {
			say("Deleted", "On %s, an administrator deleted the message from %s.", at, node)
			return w
		}
	case trackingv1.State_STATE_REFUSED:
		return refusal(e, at)
	default:
		say("Unknown", "On %s, the message was on %s%s. No later record was found.", at, node, clause(", on its way to ", e.GetPeer()))
		if gap := o.GetGap(); gap != nil {
			say("Unknown", "On %s, the message was on %s. Nothing later is known, because %s.", at, node, gapText(gap))
			w.Reply = "" // it may be the 250 of a hand-over, which would look like success
		}
	}
	if s, ok := mail.ParseStatus(e.GetStatus()); ok && s.Class != 2 && w.Reply != "" {
		if code, ok := codes.FindFor(s, e.GetDetail()); ok {
			w.Meaning = code.Cause
			if s.Class == 5 { // the cure is for a sender who has to try again
				w.Meaning = strings.TrimSpace(code.Cause + " " + code.Cure)
			}
		}
	}
	return w
}

// Step names an event in plain words.
func Step(e *trackingv1.Event) string {
	if e.GetSource() == mail.SourceRewrite {
		return "Rewritten"
	}
	if e.GetSource() == mail.SourceObsolete {
		return "Dropped"
	}
	if e.GetSource() == mail.SourceResend && e.GetKind() == trackingv1.EventKind_EVENT_KIND_REDIRECT {
		return "Sent again"
	}
	return cmp.Or(map[trackingv1.EventKind]string{
		trackingv1.EventKind_EVENT_KIND_RECEIVE:   "Accepted",
		trackingv1.EventKind_EVENT_KIND_RESOLVE:   "Address looked up",
		trackingv1.EventKind_EVENT_KIND_EXPAND:    "Group expanded",
		trackingv1.EventKind_EVENT_KIND_REDIRECT:  "Redirected",
		trackingv1.EventKind_EVENT_KIND_ROUTE:     "Route chosen",
		trackingv1.EventKind_EVENT_KIND_DEFER:     "Deferred",
		trackingv1.EventKind_EVENT_KIND_SEND:      "Sent",
		trackingv1.EventKind_EVENT_KIND_DELIVER:   "Delivered",
		trackingv1.EventKind_EVENT_KIND_FAIL:      "Failed",
		trackingv1.EventKind_EVENT_KIND_DSN:       "Delivery report created",
		trackingv1.EventKind_EVENT_KIND_DUPLICATE: "Duplicate dropped",
		trackingv1.EventKind_EVENT_KIND_FREEZE:    "Frozen",
		trackingv1.EventKind_EVENT_KIND_THAW:      "Thawed",
		trackingv1.EventKind_EVENT_KIND_TAKEOVER:  "Taken over",
	}[e.GetKind()], eventKind(e))
}

// Sender names an envelope sender, also the empty one.
func Sender(address string) string { return cmp.Or(address, "the mail system (a delivery report)") }

// Few joins the first addresses of a list, and counts the rest.
func Few(addresses []string) string {
	const most = 3
	if len(addresses) <= most {
		return strings.Join(addresses, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(addresses[:most], ", "), len(addresses)-most)
}

// Elapsed writes microseconds in the unit that fits.
func Elapsed(us int64) string { return strings.TrimPrefix(later(us), "+") }
