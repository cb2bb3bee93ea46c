package vserver

import (
	"path/filepath"
	"time"

	"github.com/postroad/postroad/node/inbound/w3clog"
	"github.com/postroad/postroad/node/mail/dialog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// outboundLog is the protocol log of the connections that a virtual server opens.
type outboundLog struct {
	log    *w3clog.Log
	config w3clog.Config
	stop   func() // It ends the listening to the tap.
}

// updateOutboundLog opens, changes or closes the outbound protocol log. After an error the previous
// log continues.
func (v *virtual) updateOutboundLog(l *directoryv1.ProtocolLog) error {
	if !l.GetEnabled() || !l.GetOutbound() || v.deps.Outbound == nil {
		v.closeOutbound()
		return nil
	}
	c := logConfig(l, v.deps.Data, v.name)
	c.Folder, c.Fields, c.Dialogs = filepath.Join(c.Folder, "outbound"), w3clog.DialogFields(), true
	if old := v.outbound.Load(); old != nil && sameLog(old.config, c) {
		return nil
	}
	log, err := w3clog.Open(c, time.Now, v.log)
	if err != nil {
		return err
	}
	v.closeOutbound()
	v.outbound.Store(&outboundLog{log, c, v.deps.Outbound.Listen(func(l dialog.Line) {
		if l.VirtualServer == v.name {
			log.Add(&w3clog.Record{
				Time: l.Time, Client: l.Local, Local: l.Remote, Server: l.Host,
				Connection: l.Connection, NextHop: l.NextHop, Event: l.Kind.String(), Text: l.Text,
			})
		}
	})})
	return nil
}

func (v *virtual) closeOutbound() {
	if old := v.outbound.Swap(nil); old != nil {
		old.stop()
		v.closeLog(old.log)
	}
}
