package smtpd

// Limit says which bound of the Config or of the session the engine has refused a command for.
// The zero Limit is none.
type Limit uint8

// These are the limits that the engine enforces by itself.
const (
	LimitConnections Limit = iota + 1
	LimitConnectionsPerClient
	LimitHandshakes
	LimitIdleCommands
	LimitMessages
	LimitMessageSize
	LimitHeaderSize
	LimitHeaderLines
	LimitRecipients
	LimitRecipientDomains
	LimitTLSRequired
	LimitAuthRequired
)

// by notes the limit that has caused a refusal.
func (r reply) by(l Limit) reply {
	r.limit = l
	return r
}

// exceeded returns the limit for which the content is refused, if there is one.
func (b *body) exceeded() Limit {
	switch {
	case b.fault == errTooBig:
		return LimitMessageSize
	case b.fault != errHeader:
		return 0
	case b.head.maxLines > 0 && b.head.lines > b.head.maxLines:
		return LimitHeaderLines
	}
	return LimitHeaderSize
}
