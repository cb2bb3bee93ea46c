package dsn

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// advise finds the words for the status of an outcome; a subject that nobody has defined gets
// those for no reason at all.
func advise(s mail.Status, o *mail.Outcome) codes.Code {
	var said string
	if o.Reply != nil {
		said = o.Remote + " " + o.Reply.Text()
	}
	if c, ok := codes.FindFor(s, said); ok {
		return c
	}
	c, _ := codes.Find(mail.Status{Class: s.Class})
	return c
}
