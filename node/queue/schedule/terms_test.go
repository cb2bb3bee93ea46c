package schedule

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

var testPolicy = RetryPolicy{
	First: time.Minute, Second: 2 * time.Minute, Third: 3 * time.Minute, Subsequent: 5 * time.Minute,
	DelayNotice: time.Hour, Expiration: 4 * time.Hour, Glitch: 2, GlitchWait: 10 * time.Second,
}

// alone are the terms of a node all of whose mail is sent by one virtual server.
func alone(l Limits, c RetryPolicy) Senders { return Senders{Default: Terms{Retry: c, Limits: l}} }

// hasty is a virtual server that gives up sooner than the others.
var hasty = mail.GUID{7}

func hastyTerms() map[mail.GUID]Terms {
	c := testPolicy
	c.First = 7 * time.Minute
	c.Second = 7 * time.Minute
	c.Third = 7 * time.Minute
	c.Subsequent = 7 * time.Minute
	c.DelayNotice, c.Expiration = 30*time.Minute, 2*time.Hour
	return map[mail.GUID]Terms{hasty: {Retry: c}}
}

// pulled is the hop of a remote-triggered connector: one smart host for all its domains.
var pulled = mail.Hop{
	Kind: mail.HopSmartHost, Name: "branch", Connector: mail.GUID{9}, ConnectorName: "branch", Hosts: []string{"branch:25"},
	Options: mail.HopOptions{Remote: true},
}

func forDomain(d string) func(ondisk.Key, mail.Hop) bool {
	return func(k ondisk.Key, h mail.Hop) bool { return h.Options.Remote && k.Destination.Domain == d }
}
