package codes

import "github.com/postroad/postroad/node/mail"

// HostTrouble reports whether a reply defers mail for a trouble of the host's own, such as a full disk or a restart. Another
// host may take that mail, and so may this one in a moment. Greylisting, throttling and the faults of one mailbox do not count.
//
// configured says that an administrator has named the host. A stranger's host may greylist with a bare 451 to RCPT, but a
// smart host does not do that to its own clients.
func (r Reading) HostTrouble(configured bool) bool {
	if !temporary(r) || r.Is(Greylisted, Throttled, OurAccount, TooLarge) {
		return false
	}
	switch {
	case r.status.Subject == subjectSystem:
		return true
	case r.status.Subject == subjectNetwork:
		return r.code == 421 || r.status.Detail == detailCongestion
	case r.status.Subject != 0:
		return false
	case r.command == mail.CommandRcpt:
		return r.code == 421 || r.code == 451 && configured
	}
	return r.code == 421 || r.code == 451 || r.code == 452 // RFC 5321 section 4.2.3
}

// detailCongestion completes the status X.4.5 (RFC 3463 section 3.5).
const detailCongestion = 5
