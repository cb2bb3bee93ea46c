package vserver

import (
	"io"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/checkpoint"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

// This file connects the transactions of other nodes to package checkpoint, which lets a broken transfer go on and keeps a
// repeated one from being stored twice.

// heldTransfer is a transfer whose message waits in the session's batch.
type heldTransfer struct {
	*checkpoint.Transfer
	id mail.ID
}

// OffersCheckpoints reports whether the client may name and resume its transfers, which only a node may.
func (s *session) OffersCheckpoints() bool { return s.client.isNode && s.v.deps.Transfers != nil }

// Checkpoint opens the transfer of the transaction, unless that is done.
func (s *session) Checkpoint() smtpd.Checkpoint {
	if s.transfer == nil {
		s.transfer = s.v.deps.Transfers.Begin(s.node, s.conn.TransferID(), s.env.Recipients, s.conn)
	}
	return s.transfer
}

// receiveOnce is receive for a message that its node has named. It leaves out the recipients for which the message was stored before.
func (s *session) receiveOnce(content io.Reader) error {
	s.Checkpoint()
	if s.conn.Context().Err() != nil { // Its node has sent this mail again over another connection.
		return denyReplaced()
	}
	t, named := s.transfer, len(s.env.Recipients)
	if s.env.Recipients = t.Missing(s.env.Recipients); len(s.env.Recipients) < named {
		s.log.Info("smtp_message_repeated", zap.Stringer("id", t.StoredAs()), zap.Int("recipients", named-len(s.env.Recipients)))
	}
	if len(s.env.Recipients) == 0 {
		s.env.ID = t.StoredAs()
	} else if err := s.receive(content); err != nil {
		return err
	}
	s.transfer = nil
	if s.batched {
		s.heldTransfers = append(s.heldTransfers, heldTransfer{t, s.env.ID})
	} else {
		t.Stored(s.env.ID)
	}
	return nil
}

// endTransfer ends the transfer of a transaction whose message was not accepted.
func (s *session) endTransfer() {
	if s.transfer != nil {
		s.transfer.End()
		s.transfer = nil
	}
}

// endHeldTransfers ends the transfers of the batch, which was stored as a whole or not at all.
func (s *session) endHeldTransfers(stored bool) {
	for _, t := range s.heldTransfers {
		if stored {
			t.Stored(t.id)
		} else {
			t.End()
		}
	}
	s.heldTransfers = nil
}
