package vserver

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"
)

// This file is a client of Dovecot's authentication protocol, by which a virtual server checks the passwords of
// Dovecot's users. The protocol consists of lines with fields that are separated by tabs.

// dovecotTimeout bounds one request. Dovecot itself delays the answer to a wrong password by two seconds and more.
const dovecotTimeout = 20 * time.Second

// maxDovecotLine bounds a line from Dovecot. It is above Dovecot's own AUTH_CLIENT_MAX_LINE_LENGTH.
const maxDovecotLine = 16 << 10

// errDovecotRefused means that the user or the password is wrong, or that the user may not log in.
var errDovecotRefused = errors.New("dovecot refused the user")

// dovecot is the client of a Dovecot auth socket. It opens a connection for each request, which is cheap and leaves no
// state that could break.
type dovecot struct{ socket string }

// dovecotRequest is one attempt to sign in. remote, local and tls describe the SMTP connection, which Dovecot's own
// rules may judge.
type dovecotRequest struct {
	user, password string
	remote, local  netip.Addr
	tls            bool
}

// authenticate checks a password, and returns the user's name as Dovecot spells it. The error is errDovecotRefused for
// wrong credentials. Any other error means that the answer is not known.
func (d dovecot) authenticate(ctx context.Context, q dovecotRequest) (string, error) {
	if strings.ContainsRune(q.user, 0) || strings.ContainsRune(q.password, 0) {
		return "", errDovecotRefused // NUL separates the fields of PLAIN.
	}
	var user string
	err := d.talk(ctx, func(conn net.Conn, in *bufio.Reader) (err error) {
		if _, err = conn.Write([]byte(q.line())); err == nil {
			user, err = dovecotVerdict(in)
		}
		return err
	})
	return user, err
}

// talk connects, performs the handshake, calls ask unless that is nil, and closes the connection. The end of ctx or of
// dovecotTimeout interrupts it.
func (d dovecot) talk(ctx context.Context, ask func(net.Conn, *bufio.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, dovecotTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", d.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopWatching()
	// Dovecot 2.3 greets by itself; 2.4 waits for the client's version first.
	if _, err := fmt.Fprintf(conn, "VERSION\t1\t1\nCPID\t%d\n", os.Getpid()); err != nil {
		return err
	}
	in := bufio.NewReaderSize(conn, maxDovecotLine)
	if err := greetDovecot(in); err != nil {
		return fmt.Errorf("dovecot %s: %w", d.socket, err)
	}
	if ask == nil {
		return nil
	}
	return ask(conn, in)
}

// line returns the AUTH request, which always has the ID 1. The name and the password are in base64, and all else comes
// from IP addresses and constants, so a client cannot smuggle in a field.
func (q dovecotRequest) line() string {
	var b strings.Builder
	b.WriteString("AUTH\t1\tPLAIN\tservice=smtp")
	if q.tls {
		b.WriteString("\tsecured")
	}
	if q.local.IsValid() {
		b.WriteString("\tlip=" + q.local.String())
	}
	if q.remote.IsValid() {
		b.WriteString("\trip=" + q.remote.String())
	}
	// resp must be the last field.
	b.WriteString("\tresp=" + base64.StdEncoding.EncodeToString([]byte("\x00"+q.user+"\x00"+q.password)) + "\n")
	return b.String()
}

// greetDovecot reads Dovecot's handshake up to DONE, and returns an error unless Dovecot speaks version 1 and offers
// PLAIN.
func greetDovecot(in *bufio.Reader) error {
	var sawVersion, offersPlain bool
	for range 100 {
		fields, err := dovecotLine(in)
		if err != nil {
			return err
		}
		switch fields[0] {
		case "VERSION":
			if len(fields) < 2 || fields[1] != "1" {
				return fmt.Errorf("speaks version %v of the protocol, must be 1", fields[1:])
			}
			sawVersion = true
		case "MECH":
			if len(fields) > 1 && strings.EqualFold(fields[1], "PLAIN") {
				offersPlain = true
			}
		case "DONE":
			if !sawVersion {
				return errors.New("did not say which version it speaks; dovecotSocket must be an auth-client socket")
			}
			if !offersPlain {
				return errors.New("does not offer PLAIN, by which passwords are checked; add plain to auth_mechanisms")
			}
			return nil
		}
	}
	return errors.New("the handshake has no end")
}

// dovecotVerdict reads the answer to request 1, and returns the user's name if Dovecot accepts the user. An OK without
// a name or with nologin is a refusal, and so is a further challenge (CONT).
func dovecotVerdict(in *bufio.Reader) (string, error) {
	for {
		fields, err := dovecotLine(in)
		if err != nil {
			return "", err
		}
		if len(fields) < 2 || fields[1] != "1" {
			continue // The line is not about our request.
		}
		params := map[string]string{}
		for _, f := range fields[2:] {
			k, v, _ := strings.Cut(f, "=")
			params[k] = v
		}
		_, nologin := params["nologin"]
		_, temporary := params["temp"] // Older versions send this flag, and Dovecot 2.3 sends a code.
		temporary = temporary || params["code"] == "temp_fail"
		switch {
		case fields[0] == "OK" && params["user"] != "" && !nologin:
			return params["user"], nil
		case fields[0] == "FAIL" && temporary:
			return "", fmt.Errorf("dovecot: temporary failure: %s", cmp.Or(params["reason"], "see Dovecot's log"))
		case fields[0] == "OK", fields[0] == "FAIL", fields[0] == "CONT":
			return "", errDovecotRefused
		}
	}
}

// dovecotLine reads a line and returns its fields, of which there is at least one.
func dovecotLine(in *bufio.Reader) ([]string, error) {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	return strings.Split(strings.TrimSuffix(string(line), "\n"), "\t"), nil
}

// CheckDovecot returns nil if passwords can be checked at an auth socket. It asks about no user.
func CheckDovecot(ctx context.Context, socket string) error {
	return dovecot{socket}.talk(ctx, nil)
}
