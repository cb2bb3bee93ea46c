package vserver

import (
	"io"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// A transaction claims memory for each further group of recipients. The first group is free.
const (
	recipientGroup  = 256
	recipientMemory = 1 << 10
)

// claimMemory adds to the memory of this transaction, which Reset gives back.
func (s *session) claimMemory(octets int64) (err error) {
	if s.memory != nil {
		return s.memory.Grow(octets)
	}
	share, owner := budget.SignedIn, ""
	if s.client.isStranger() && !s.trusted {
		share = budget.Strangers
		if s.conn.Request() == nil { // a request of the mail API has a claim in its client's name already
			owner = s.client.ip.String()
		}
	}
	s.memory, err = s.v.deps.Memory.Take(s.conn.Context(), share, owner, octets)
	return err
}

func (s *session) releaseMemory() {
	s.memory.Release()
	s.memory = nil
	s.paidGroups = 0
}

// roomForRecipient lets a client send the message to the recipients so far, and to the rest in another
// transaction (RFC 5321 section 4.5.3.1.10).
func (s *session) roomForRecipient(*rules) error {
	have := len(s.env.Recipients)
	if s.client.isNode || have < recipientGroup*(s.paidGroups+1) {
		return nil
	}
	if s.claimMemory(recipientGroup*recipientMemory) != nil {
		return deny(reasonRoom, 452, mail.Status{Class: 4, Subject: 5, Detail: 3}, "Too many recipients for the memory that is free; send the rest in another message")
	}
	s.paidGroups++
	return nil
}

// withHeaderMemory is the content of a message whose header will be held in memory.
func (s *session) withHeaderMemory(content io.Reader) io.Reader {
	return header.NewMeter(func(octets int64) error {
		if s.claimMemory(octets) != nil {
			return denyNoRoom()
		}
		return nil
	}).Watch(content)
}
