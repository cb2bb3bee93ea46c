package setup

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
)

// acmeQuestion names the terms, because the answer is the agreement to them.
func (a *Answers) acmeQuestion() string {
	authority := "Let's Encrypt (https://letsencrypt.org/repository/)"
	if a.ACMEURL != "" {
		authority = a.ACMEURL
	}
	return "A public certificate needs port 80 and your agreement to the terms of service of " +
		authority + ".\nDo you agree, and want the certificate (yes or no)?"
}

func yesOrEmpty(s string) (string, error) {
	switch strings.ToLower(s) {
	case "yes", "y", "true":
		return "yes", nil
	case "no", "n", "false":
		return "", nil
	}
	return "", errors.New("must be yes or no")
}

func (a *Answers) checkACMEURL(s string) (string, error) {
	if u, err := url.Parse(s); err != nil || u.Scheme != "https" || u.Host == "" {
		return "", errors.New("must be the https URL of an ACME directory")
	}
	if a.ACME == "" {
		return "", errors.New("is used only with --acme-agree-to-terms")
	}
	return s, nil
}

// checkACMEPort finds a web server on port 80 before anything is written.
func (a *Answers) checkACMEPort() error {
	if a.ACME == "" {
		return nil
	}
	l, err := net.Listen("tcp", ":80")
	if err != nil {
		return fmt.Errorf("a public certificate needs port 80: %w; stop the program that has the port, "+
			"or go on without the certificate and see tls.md in the manual", err)
	}
	return l.Close()
}

// TLS is the field of a virtual server that switches ACME on.
func (a Answers) TLS() string {
	if a.ACMEURL != "" {
		return fmt.Sprintf("tls: {acme: {agreeToTerms: true, url: %q}}", a.ACMEURL)
	}
	return "tls: {acme: {agreeToTerms: true}}"
}
