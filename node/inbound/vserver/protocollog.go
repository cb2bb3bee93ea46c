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
	"github.com/postroad/postroad/store/directory"
)

// This file writes a virtual server's protocol log, which has a line for each SMTP command in the W3C extended format.
// It also holds Observe, by which the protocol engine reports each command and its reply.

// These are the defaults of the setting protocolLog.
const (
	defaultLogKeep = 30
	// defaultLogSize is the size at which a file is closed, if the log rotates by size.
	defaultLogSize = 20 << 20
)

// logConfig translates the setting protocolLog. data is the node's folder, and name is the virtual server's name.
func logConfig(l *directoryv1.ProtocolLog, data, name string) w3clog.Config {
	c := w3clog.Config{
		Folder:  cmp.Or(l.GetDirectory(), filepath.Join(data, "protocol", name)),
		Fields:  l.GetFields(),
		MaxSize: l.GetMaxSize(),
		Keep:    cmp.Or(int(l.GetKeep()), defaultLogKeep),
	}
	if len(c.Fields) == 0 {
		c.Fields = directory.DefaultLogFields()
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

// sameLog reports whether an open log can go on under another configuration.
func sameLog(a, b w3clog.Config) bool {
	sameRotation := a.Rotation == b.Rotation && a.MaxSize == b.MaxSize && a.Keep == b.Keep
	return a.Folder == b.Folder && slices.Equal(a.Fields, b.Fields) && sameRotation
}

// updateProtocolLogs opens, replaces or closes the inbound and the outbound log to match the setting. If a log cannot
// be opened, the previous one goes on. The error is kept in v.logFault for the status, and is no reason to refuse mail.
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

// writeFault returns why an open log is losing records now, or nil.
func (v *virtual) writeFault() (err error) {
	if l := v.protocolLog.Load(); l != nil {
		err = l.Fault()
	}
	if l := v.outbound.Load(); l != nil && err == nil {
		err = l.log.Fault()
	}
	return err
}

// closeLog closes a protocol log, which may be nil, and logs a failure to do so.
func (v *virtual) closeLog(l *w3clog.Log) {
	if l != nil {
		if err := l.Close(); err != nil {
			v.log.Error("protocol_log_failed", zap.Error(err))
		}
	}
}

// Observing implements smtpd.Observer. It is true even without a protocol log, because refusals are always counted and
// tracked.
func (v *virtual) Observing() bool { return true }

// Observe implements smtpd.Observer. It counts error replies, reports refusals to message tracking, and writes the
// exchange to the debug log and the protocol log. An exchange without a verb is the greeting, which the protocol log
// has only if it was a refusal.
func (v *virtual) Observe(c *smtpd.Conn, e smtpd.Exchange) {
	if e.Code >= 400 {
		v.metrics.replies.WithLabelValues(v.name, strconv.Itoa(e.Code)).Inc()
	}
	v.trackRefusal(c, e)
	if e.Code == 0 { // The client got no reply, as after a failed TLS handshake.
		return
	}
	if v.log.Core().Enabled(zap.DebugLevel) {
		v.log.Debug("smtp_command", zap.Stringer("client", c.RemoteAddr()), zap.String("command", maskedCommand(e)),
			zap.Int("code", e.Code), zap.Duration("took", e.Took))
	}
	l := v.protocolLog.Load()
	isWelcome := e.Verb == "" && e.Code == 220
	if l == nil || isWelcome {
		return
	}
	const withUTF8 = false // SMTPUTF8 belongs to a message, and the log names the protocol of the connection.
	l.Add(&w3clog.Record{
		Time: time.Now(), Client: addrPort(c.RemoteAddr()), Local: addrPort(c.LocalAddr()), Hello: c.Hostname(), Account: accountOf(c),
		VirtualServer: v.name, Server: v.rules.Load().fqdn, Verb: cmp.Or(e.Verb, "CONNECT"), Argument: e.Argument,
		Code: e.Code, Received: e.Received, Sent: e.Sent, Took: e.Took, Protocol: c.Protocol(withUTF8),
	})
}

// maskedCommand returns the command of an exchange without its secrets, for the debug log.
func maskedCommand(e smtpd.Exchange) string {
	if e.Verb == "" {
		return "CONNECT"
	}
	return dialog.MaskCommand(strings.TrimSpace(e.Verb + " " + e.Argument))
}

// accountOf returns the name of the user who has signed in on a connection, or "".
func accountOf(c *smtpd.Conn) string {
	if s := sessionOf(c); s != nil {
		return s.client.account
	}
	return ""
}

// addrPort converts a network address, and gives IPv4 addresses their plain form. The result is invalid if a is no IP
// address.
func addrPort(a net.Addr) netip.AddrPort {
	var p netip.AddrPort
	if tcp, ok := a.(*net.TCPAddr); ok {
		p = tcp.AddrPort()
	} else {
		p, _ = netip.ParseAddrPort(a.String())
	}
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}
