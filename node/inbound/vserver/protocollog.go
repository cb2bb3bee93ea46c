package vserver

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"cmp"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/w3clog"
	"github.com/postroad/postroad/node/mail/dialog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Defaults of a protocol log.
const (
	defaultLogKeep = 30
	defaultLogSize = 20 << 20 // for rotation by size
)

func defaultLogFields() []string {
	return []string{
		"date", "time", "c-ip", "cs-username", "s-port", "cs-method", "cs-uri-query", "sc-status", "sc-bytes", "cs-bytes", "time-taken",
	}
}

// logConfig is what the directory says of the log of a virtual server.
func logConfig(l *directoryv1.ProtocolLog, data, name string) w3clog.Config {
	c := w3clog.Config{
		Folder:  cmp.Or(l.GetDirectory(), filepath.Join(data, "protocol", name)),
		Fields:  l.GetFields(),
		MaxSize: l.GetMaxSize(),
		Keep:    cmp.Or(int(l.GetKeep()), defaultLogKeep),
	}
	if len(c.Fields) == 0 {
		c.Fields = defaultLogFields()
	}
	switch l.GetRotation() {
	case directoryv1.LogRotation_LOG_ROTATION_HOURLY:
		c.Rotation = w3clog.Hourly
	case directoryv1.LogRotation_LOG_ROTATION_SIZE:
		c.Rotation = w3clog.BySize
		c.MaxSize = cmp.Or(c.MaxSize, defaultLogSize)
	}
	return c
}

func sameLog(a, b w3clog.Config) bool {
	fields := slices.Equal(a.Fields, b.Fields)
	a.Fields, b.Fields = nil, nil
	return fields && a.Folder == b.Folder && a.Rotation == b.Rotation && a.MaxSize == b.MaxSize && a.Keep == b.Keep
}

// updateProtocolLogs opens, changes or closes the protocol log. One that cannot be written
// is a fault, and no reason to refuse mail; the one before goes on.
func (v *virtual) updateProtocolLogs(l *directoryv1.ProtocolLog) {
	v.logFault = v.updateOutboundLog(l)
	old := v.protocolLog.Load()
	if !l.GetEnabled() {
		v.protocolLog.Store(nil)
		v.closeLog(old)
		return
	}
	c := logConfig(l, v.deps.Data, v.name)
	if old != nil && sameLog(v.protocolConfig, c) {
		return
	}
	next, err := w3clog.Open(c, time.Now, v.log)
	if err != nil {
		v.logFault = err
		return
	}
	v.protocolConfig = c
	v.protocolLog.Store(next)
	v.closeLog(old)
}

// writeFault is why the open log loses records now.
func (v *virtual) writeFault() (err error) {
	if l := v.protocolLog.Load(); l != nil {
		err = l.Fault()
	}
	if l := v.outbound.Load(); l != nil && err == nil {
		err = l.log.Fault()
	}
	return err
}

func (v *virtual) closeLog(l *w3clog.Log) {
	if l != nil {
		if err := l.Close(); err != nil {
			v.log.Error("protocol_log_failed", zap.Error(err))
		}
	}
}

// Observing implements smtpd.Observer: errors are counted in any case.
func (v *virtual) Observing() bool { return true }

// Observe implements smtpd.Observer. A greeting is a record only if it turned the
// client away.
func (v *virtual) Observe(c *smtpd.Conn, e smtpd.Exchange) {
	if e.Code >= 400 {
		v.metrics.replies.WithLabelValues(v.name, strconv.Itoa(e.Code)).Inc()
	}
	if v.trackRefusal(c, e); e.Code == 0 {
		return
	}
	if v.log.Core().Enabled(zap.DebugLevel) {
		v.log.Debug("smtp_command", zap.Stringer("client", c.RemoteAddr()), zap.String("command", maskedCommand(e)),
			zap.Int("code", e.Code), zap.Duration("took", e.Took))
	}
	l := v.protocolLog.Load()
	if l == nil || e.Verb == "" && e.Code == 220 {
		return
	}
	l.Add(&w3clog.Record{
		Time: time.Now(), Client: addrPort(c.RemoteAddr()), Local: addrPort(c.LocalAddr()), Hello: c.Hostname(), Account: accountOf(c),
		VirtualServer: v.name, Server: v.rules.Load().fqdn, Verb: cmp.Or(e.Verb, "CONNECT"), Argument: e.Argument,
		Code: e.Code, Received: e.Received, Sent: e.Sent, Took: e.Took, Protocol: c.Protocol(false),
	})
}

// maskedCommand is the command of an exchange as every reader of the log may see it.
func maskedCommand(e smtpd.Exchange) string {
	if e.Verb == "" {
		return "CONNECT"
	}
	return dialog.MaskCommand(strings.TrimSpace(e.Verb + " " + e.Argument))
}

// accountOf is whom the session of a connection has authenticated as.
func accountOf(c *smtpd.Conn) string {
	if s := sessionOf(c); s != nil {
		return s.client.account
	}
	return ""
}

func addrPort(a net.Addr) netip.AddrPort {
	p, _ := netip.ParseAddrPort(a.String())
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}
