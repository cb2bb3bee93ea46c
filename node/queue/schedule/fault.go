package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// Broken reports whether an outcome is about the connection rather than the message: the peer did not answer, dropped the
// connection, violated the protocol, or replied 421 (RFC 5321 section 3.8).
func Broken(o mail.Outcome) bool {
	if o.Result != mail.Deferred || o.Quarantine || o.Stalled {
		return false
	}
	if o.Reply != nil {
		return o.Reply.Code == 421
	}
	return o.Status == mail.StatusNoAnswer || o.Status == mail.StatusDropped || o.Status == mail.Status{Class: 4, Subject: 5}
}

// allDeferred reports whether the peer answered 4yz for every recipient.
func allDeferred(outcomes []mail.Outcome) bool {
	for _, o := range outcomes {
		if o.Result != mail.Deferred || o.Reply == nil || o.Quarantine {
			return false
		}
	}
	return true
}

// mayBeTheHost reports whether a permanent failure may be the smart host's fault. A failure that this node or its filters
// decided is not.
func mayBeTheHost(o *mail.Outcome) bool {
	if o.Result != mail.Failed || o.Quarantine || o.Discarded {
		return false
	}
	return o.Reply != nil && o.Remote != "" && !blamesTheMessage(o)
}

// defersForTheHost is like mayBeTheHost for a temporary refusal.
func defersForTheHost(o *mail.Outcome) bool {
	replied := o.Reply != nil && o.Reply.Code/100 == 4 && o.Remote != ""
	return o.Result == mail.Deferred && !o.Quarantine && replied && !blamesTheMessage(o)
}

// blamesTheMessage reports whether a reply is about the size of the message or about its recipient. A mailbox counts
// only at RCPT, because after the content it may be the one that sends. If a reply is missed here, the message bounces
// later, once the host has accepted other mail.
func blamesTheMessage(o *mail.Outcome) bool {
	r := codes.Read(*o.Reply, o.Command)
	return r.Is(codes.TooLarge, codes.NoRecipient) || o.Command == mail.CommandRcpt && r.Is(codes.MailboxFull, codes.MailboxClosed)
}

// statusCredentials is the status of a failed login (RFC 4954 section 6).
var statusCredentials = mail.Status{Class: 4, Subject: 7, Detail: 8}

// blamesTheRecipient reports whether any exit would have met this refusal, so that it says nothing about the spare.
func blamesTheRecipient(o *mail.Outcome) bool {
	if o.Reply == nil {
		return o.Status.Subject == 1 // DNS does not know the domain
	}
	return blamesTheMessage(o) && !codes.Read(*o.Reply, o.Command).Is(codes.TooLarge)
}

// setbackOf classifies a failed connection or a deferral. o may be nil.
func (l *link) setbackOf(o *mail.Outcome) setback {
	switch {
	case o == nil || o.Result != mail.Deferred || o.Quarantine || o.Stalled:
		return unexplained
	case o.Reply == nil && (o.Status == mail.StatusNoAnswer || o.Status == mail.StatusDropped || o.Status == mail.StatusDirectory):
		return ownTrouble
	case o.Reply == nil:
		return unexplained
	}
	reading := codes.Read(*o.Reply, o.Command)
	policy := o.Status.Subject == mail.StatusNoPermission.Subject // which includes a failed sign-in, whatever the reply
	switch {
	case reading.Is(codes.Throttled), pushbackOf(o.Reply) == complaint && (l.site != nil || l.account != nil || !reading.HostTrouble(true)):
		return askedForLess
	case !policy && reading.HostTrouble(l.configured()), l.hop.Kind == mail.HopNode && o.Status == mail.StatusDirectory:
		return ownTrouble
	}
	return unexplained
}

// aboutRecipient reports whether a deferral concerns an address or a mailbox (RFC 3463 section 2), or is greylisting. Fewer
// connections would not help then.
func aboutRecipient(o *mail.Outcome) bool {
	return o.Status.Subject == 1 || o.Status.Subject == 2 || o.Reply != nil && codes.Read(*o.Reply, o.Command).Is(codes.Greylisted)
}
