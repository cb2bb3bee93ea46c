package codes

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// AboutSize says whether a host has refused a message for its size. Microsoft 365 gives such a
// refusal a status of the subject "mailbox": 5.2.270, or 5.2.0 with the name of an exception.
func AboutSize(s mail.Status, reply string) bool {
	switch (mail.Status{Subject: s.Subject, Detail: s.Detail}) {
	case mail.Status{Subject: 3, Detail: 4}, mail.Status{Subject: 2, Detail: 3}, mail.Status{Subject: 2, Detail: 270}:
		return true
	case mail.Status{Subject: 2}:
		return strings.Contains(strings.ToLower(reply), "maxsubmissionexceeded")
	}
	return false
}
