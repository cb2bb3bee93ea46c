package deliver

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
)

// appendMail writes the MAIL command of a transaction with the parameters that
// the peer knows.
func (s *session) appendMail(b []byte, f *flight) []byte {
	env := f.d.t.Envelope
	ext := &s.peer.ext
	b = append(b, "MAIL FROM:<"...)
	b = append(b, f.plan.address(f.plan.from)...)
	b = append(b, '>')
	if ext.size {
		b = strconv.AppendInt(append(b, " SIZE="...), f.size, 10)
	}
	switch f.plan.body {
	case mail.Body8BitMIME:
		b = append(b, " BODY=8BITMIME"...)
	case mail.BodyBinaryMIME:
		b = append(b, " BODY=BINARYMIME"...)
	}
	if f.plan.utf8 {
		b = append(b, " SMTPUTF8"...)
	}
	if f.plan.requireTLS {
		b = append(b, " REQUIRETLS"...)
	}
	if env.MTPriority != 0 && ext.mtPriority {
		b = strconv.AppendInt(append(b, " MT-PRIORITY="...), int64(env.MTPriority), 10)
	}
	if f.plan.by != "" {
		b = append(append(b, " BY="...), f.plan.by...)
	}
	if s.passesDSN() {
		if env.Return != "" {
			b = append(append(b, " RET="...), env.Return...)
		}
		if f.plan.envelopeID != "" {
			b = appendXtext(append(b, " ENVID="...), f.plan.envelopeID)
		}
	}
	if s.peer.takesCheckpoints() {
		b = s.appendTransferID(b, f)
	}
	if s.peer.node && ext.passport && s.agent.opts.Passport != nil {
		if v := s.agent.opts.Passport(f.d.t, s.peer.hop); v != "" {
			b = append(append(b, " XPOSTROAD="...), v...)
		}
	}
	return append(b, '\r', '\n')
}

// appendRcpt writes the RCPT command of one target.
func (s *session) appendRcpt(b []byte, f *flight, target int) []byte {
	t := &f.plan.targets[target]
	b = append(b, "RCPT TO:<"...)
	to := s.wireAddress(t)
	if s.tagged(f.d, target) {
		to.Local += t.Tag
	}
	b = append(b, f.plan.address(to)...)
	b = append(b, '>')
	if s.passesDSN() {
		if t.Notify != 0 {
			b = t.Notify.Append(append(b, " NOTIFY="...))
		}
		if t.Original != "" {
			b = appendOriginal(append(b, " ORCPT="...), t.Original, f.plan.utf8)
		}
	}
	b = s.appendOriginalTo(b, f.d, target, to)
	return append(b, '\r', '\n')
}

// passesDSN reports whether the DSN parameters go to the peer, which then sends the reports (RFC 3461
// section 5.2). They never go to an LMTP host, because this node reports final delivery from its replies.
func (s *session) passesDSN() bool { return s.peer.ext.dsn && s.peer.hop.Kind != mail.HopLMTP }

const upperHex = "0123456789ABCDEF"

// appendXtext encodes by RFC 3461 section 4.
func appendXtext(b []byte, s string) []byte {
	for i := range len(s) {
		b = appendXchar(b, s[i])
	}
	return b
}

func appendXchar(b []byte, c byte) []byte {
	if plainXchar(c) {
		return append(b, c)
	}
	return append(b, '+', upperHex[c>>4], upperHex[c&15])
}

func plainXchar(c byte) bool { return c > ' ' && c < 0x7f && c != '+' && c != '=' }

// appendOriginal writes an ORCPT value, "type;address". A value from a client is already encoded and
// passes unchanged (RFC 3461 section 5.2.1). Characters that are not encoded yet are encoded here. With
// native, UTF-8 stays as it is (RFC 6533 section 3).
func appendOriginal(b []byte, s string, native bool) []byte {
	if len(s) > 6 && strings.EqualFold(s[:6], "utf-8;") {
		return appendUnitext(append(b, s[:6]...), s[6:], native)
	}
	for i := 0; i < len(s); i++ {
		if s[i] == '+' && i+2 < len(s) && isUpperHex(s[i+1]) && isUpperHex(s[i+2]) {
			b = append(b, s[i:i+3]...)
			i += 2
			continue
		}
		b = appendXchar(b, s[i])
	}
	return b
}

// appendUnitext encodes an address as utf-8-addr-xtext (RFC 6533 section 3), which needs no SMTPUTF8. With
// native it writes utf-8-addr-unitext, which does. Escapes that are already there stay.
func appendUnitext(b []byte, s string, native bool) []byte {
	for i, r := range s {
		if native && r >= utf8.RuneSelf && r != utf8.RuneError {
			b = utf8.AppendRune(b, r)
			continue
		}
		plain := r < utf8.RuneSelf && plainXchar(byte(r)) && r != '\\'
		if plain || strings.HasPrefix(s[i:], `\x{`) {
			b = append(b, byte(r))
			continue
		}
		b = append(append(b, `\x{`...), strings.ToUpper(strconv.FormatInt(int64(r), 16))...)
		b = append(b, '}')
	}
	return b
}

func isUpperHex(c byte) bool { return strings.IndexByte(upperHex, c) >= 0 }

// wireAddress is the mailbox to name in RCPT. Addresses of other types are
// encapsulated for a gateway as Exchange does: IMCEAX400-...@host.
func (s *session) wireAddress(t *mail.Target) mail.Address {
	if t.Foreign == "" || !t.Address.IsZero() {
		return t.Address
	}
	return encapsulate(t.Foreign, s.agent.opts.Hostname)
}

func encapsulate(foreign, domain string) mail.Address {
	typ, rest := mail.AddressType(foreign)
	b := append([]byte("IMCEA"), typ...)
	b = append(b, '-')
	for i := range len(rest) {
		switch c := rest[i]; {
		case c >= '0' && c <= '9', c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c == '-', c == '=':
			b = append(b, c)
		case c == '/':
			b = append(b, '_')
		default:
			b = append(b, '+', upperHex[c>>4], upperHex[c&15])
		}
	}
	return mail.Address{Local: string(b), Domain: domain}
}
