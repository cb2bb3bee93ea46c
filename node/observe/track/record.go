package track

import (
	"strconv"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
)

// appendRecord adds the event's line, with its line feed. Octets that are not
// UTF-8 become U+FFFD, as JSON has no way to write them. Empty fields are left out. It does not
// go through [fields], because it is on every message's way.
func appendRecord(b []byte, e *mail.Event) []byte {
	b = strconv.AppendInt(append(b, timePrefix...), e.At.UnixMicro(), 10)
	b = appendField(b, "event", e.Kind.String())
	b = appendField(b, "source", e.Source)
	b = appendID(b, "id", e.ID)
	b = appendID(b, "origin", e.Origin)
	b = appendField(b, "message_id", e.MessageID)
	b = appendField(b, "sender", e.Sender)
	for i, r := range e.Recipients {
		if i == 0 {
			b = append(b, `,"recipients":[`...)
		} else {
			b = append(b, ',')
		}
		b = appendString(b, r)
	}
	if len(e.Recipients) > 0 {
		b = append(b, ']')
	}
	b = appendField(b, "peer", e.Peer)
	b = appendField(b, "connector", e.Connector)
	b = appendField(b, "status", e.Status)
	b = appendField(b, "detail", e.Detail)
	if e.Size != 0 {
		b = strconv.AppendInt(append(b, `,"size":`...), e.Size, 10)
	}
	if e.Table != 0 {
		b = strconv.AppendUint(append(b, `,"table":`...), e.Table, 10)
	}
	b = appendID(b, "linked", e.Linked)
	b = appendField(b, "account", e.Account)
	b = appendField(b, "subject", e.Subject)
	b = appendField(b, "command", e.Command)
	b = appendField(b, "virtual_server", e.VirtualServer)
	b = appendField(b, "setting", e.Setting)
	b = appendField(b, "next_node", e.NextNode)
	b = appendField(b, "api_key", e.APIKey)
	b = appendField(b, "metadata", string(e.Metadata))
	b = appendField(b, "given", string(e.Given))
	b = appendField(b, "delays", string(e.Delays))
	b = appendField(b, "tls", string(e.TLS))
	b = appendField(b, "device", e.Device)
	b = appendField(b, "site", e.Site)
	return append(b, '}', '\n')
}

func appendField(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	b = append(append(append(b, ',', '"'), name...), '"', ':')
	return appendString(b, value)
}

func appendID(b []byte, name string, id mail.ID) []byte {
	if id.IsZero() {
		return b
	}
	b = append(append(append(b, ',', '"'), name...), '"', ':', '"')
	return append(id.AppendTo(b), '"')
}

// appendString quotes by RFC 8259 section 7: only what must be escaped is.
func appendString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	for i := 0; i < len(s); {
		c := s[i]
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ':
			b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		case c < utf8.RuneSelf:
			b = append(b, c)
		default:
			r, n := utf8.DecodeRuneInString(s[i:])
			b = utf8.AppendRune(b, r)
			i += n
			continue
		}
		i++
	}
	return append(b, '"')
}
