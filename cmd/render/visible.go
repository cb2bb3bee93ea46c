package render

import (
	"io"

	"github.com/postroad/postroad/node/mail"
)

// Visible keeps what strangers wrote from acting on a terminal: addresses, replies and
// Message-IDs are text.
type Visible struct{ io.Writer }

func (v Visible) Write(b []byte) (int, error) {
	if _, err := v.Writer.Write(mail.Visible(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}
