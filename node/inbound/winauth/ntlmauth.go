package winauth

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const (
	// maxCheckers bounds the processes that strangers can make a node start, and ntlmWithin their life.
	maxCheckers = 32
	ntlmWithin  = 30 * time.Second
)

// checker is a process of Samba's ntlm_auth, which serves one exchange.
type checker struct {
	in   io.Writer
	out  *bufio.Scanner
	stop func()
}

func (a *Acceptor) startChecker(ctx context.Context) (*checker, error) {
	select {
	case a.checkers <- struct{}{}:
	default:
		return nil, fmt.Errorf("%d NTLM sign-ins are under way, which is the limit; check that winbindd answers", maxCheckers)
	}
	ctx, cancel := context.WithTimeout(ctx, ntlmWithin)
	cmd := exec.CommandContext(ctx, "ntlm_auth", "--helper-protocol=squid-2.5-ntlmssp")
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	err := errors.Join(inErr, outErr)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		cancel()
		<-a.checkers
		return nil, fmt.Errorf("%w; NTLM needs Samba's package winbind", err)
	}
	// The process is reaped at its deadline even if the client stays silent.
	ended := make(chan struct{})
	context.AfterFunc(ctx, func() { _ = cmd.Wait(); <-a.checkers; close(ended) })
	return &checker{in, bufio.NewScanner(out), func() { cancel(); <-ended }}, nil
}

// ask sends a token, and returns the rest of the answer if that begins with the wanted word.
func (c *checker) ask(verb string, token []byte, want string) (string, error) {
	if _, err := fmt.Fprintln(c.in, verb, base64.StdEncoding.EncodeToString(token)); err != nil || !c.out.Scan() {
		return "", fmt.Errorf("ntlm_auth has ended, or the sign-in took more than %s; check smb.conf with testparm", ntlmWithin)
	}
	word, rest, _ := strings.Cut(c.out.Text(), " ")
	switch {
	case word == want:
		return rest, nil
	case word == "NA" && blamesClient(rest):
		return "", Refusal("the domain answers " + rest)
	}
	return "", fmt.Errorf("ntlm_auth answers %.200q; check that winbindd runs, and that the node's user may open its privileged pipe", c.out.Text())
}

// blamesClient tells a refusal from a fault of winbindd or the domain, after which a client must keep
// its password and try again.
func blamesClient(status string) bool {
	return slices.Contains([]string{
		"LOGON_FAILURE", "WRONG_PASSWORD", "NO_SUCH_USER", "INVALID_PARAMETER", "NTLM_BLOCKED", "ACCOUNT_DISABLED", "ACCOUNT_EXPIRED",
		"ACCOUNT_LOCKED_OUT", "ACCOUNT_RESTRICTION", "PASSWORD_EXPIRED", "PASSWORD_MUST_CHANGE", "INVALID_LOGON_HOURS", "INVALID_WORKSTATION",
		"LOGON_TYPE_NOT_GRANTED", "NOLOGON_WORKSTATION_TRUST_ACCOUNT", "NOLOGON_SERVER_TRUST_ACCOUNT", "NOLOGON_INTERDOMAIN_TRUST_ACCOUNT",
	}, strings.TrimPrefix(status, "NT_STATUS_"))
}

// CheckNTLM returns nil if ntlm_auth gets answers from the domain. It asks about the user
// postroad-doctor, who should not exist, so that no account can be locked.
func CheckNTLM(ctx context.Context) error {
	e := NewAcceptor().Begin(ctx, NTLM, Policy{NTLM: true, Guess: func(string) error { return nil }})
	defer e.Close()
	// Both messages have the flags for OEM text, the server's name and NTLM.
	const flags, user, header, responseSize = "\x06\x02\x00\x00", "postroad-doctor", 64, 24
	if _, _, err := e.Next([]byte("NTLMSSP\x00\x01\x00\x00\x00" + flags + strings.Repeat("\x00", 16))); err != nil {
		return err
	}
	field := func(size, start byte) string { return string([]byte{size, 0, size, 0, start, 0, 0, 0}) }
	empty := field(0, header)
	_, _, err := e.Next([]byte("NTLMSSP\x00\x03\x00\x00\x00" + empty + field(responseSize, header) + empty + field(byte(len(user)), header+responseSize) +
		empty + empty + flags + strings.Repeat("\x00", responseSize) + user))
	if _, refused := errors.AsType[Refusal](err); refused {
		return nil
	}
	return err
}
