package filter

import (
	"strings"
	"testing"
)

func TestHeaderAndSourceSyntax(t *testing.T) {
	for text, want := range map[string]string{
		`Header:Subject~"*“x”*"`:        `header.Subject ~ "*“x”*"`,
		`header.X-A: = 1`:               `header.X-A = 1`,
		`header != X-A:`:                `header != X-A`,
		`authentication=dmarc=fail`:     `authentication = "dmarc=fail"`,
		`header. = 1`:                   `column 1: "" is no name`,
		`header ~ "Subject: *x*"`:       `is no name of a header field`,
		`X-Spam = yes`:                  `write header.X-Spam`,
		`client = mx.example`:           `is no IP address`,
		`client != scanner-3`:           `only commands take the name of a Device`,
		`client = 10.0.0.0/33`:          `is no IP address`,
		`authentication = dmarc=failed`: `is no method with its result`,
		`authentication = fail`:         `is no method with its result`,
	} {
		f, err := Parse(Messages, text)
		if err == nil && f.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v; want %s", text, f, err, want)
		}
	}
}
