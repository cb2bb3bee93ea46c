package vserver

import (
	"path/filepath"
	"time"

	"github.com/postroad/postroad/node/inbound/w3clog"
	"github.com/postroad/postroad/node/mail/dialog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file writes the protocol log of outgoing SMTP connections. A virtual server is a listener, but also holds the
// settings with which its node sends. Delivery publishes the lines of its dialogues on a tap (Deps.Outbound), and each
// virtual server logs those that carry its name.

// outboundLog is an open log together with the configuration that it was opened with.
type outboundLog struct {
	log    *w3clog.Log
	config w3clog.Config
	// stop ends the subscription to the tap.
	stop func()
}

// updateOutboundLog opens, replaces or closes the outbound log to match the setting protocolLog. After an error the
// previous log continues.
func (v *virtual) updateOutboundLog(l *directoryv1.ProtocolLog) error {
	if !l.GetEnabled() || !l.GetOutbound() || v.deps.Outbound == nil {
		v.closeOutbound()
		return nil
	}
	c := logConfig(l, v.deps.Data, v.name)
	c.Folder = filepath.Join(c.Folder, "outbound")
	c.Fields = w3clog.DialogFields()
	c.Dialogs = true
	if old := v.outbound.Load(); old != nil && sameLog(old.config, c) {
		return nil
	}
	log, err := w3clog.Open(c, time.Now, v.log)
	if err != nil {
		return err
	}
	v.closeOutbound()
	stop := v.deps.Outbound.Listen(func(line dialog.Line) {
		if line.VirtualServer == v.name {
			// This node is the client here, so its own address goes into Client.
			log.Add(&w3clog.Record{
				Time: line.Time, Client: line.Local, Local: line.Remote, Server: line.Host,
				Connection: line.Connection, NextHop: line.NextHop, Event: line.Kind.String(), Text: line.Text,
			})
		}
	})
	v.outbound.Store(&outboundLog{log: log, config: c, stop: stop})
	return nil
}

// closeOutbound closes the outbound log, if one is open.
func (v *virtual) closeOutbound() {
	if old := v.outbound.Swap(nil); old != nil {
		old.stop()
		v.closeLog(old.log)
	}
}
