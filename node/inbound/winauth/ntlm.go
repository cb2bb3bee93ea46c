package winauth

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
)

// The places of fields in NTLM's messages (MS-NLMP section 2.2.1).
const (
	challengeTarget, challengeFlags      = 12, 20
	authenticateDomain, authenticateUser = 28, 36
)

// maxNTLMName is the length of the longest principal name, in UTF-16.
const maxNTLMName = 512

func isNTLM(token []byte) bool { return bytes.HasPrefix(token, []byte("NTLMSSP\x00")) }

// isNTLMMessage checks the type too, because ntlm_auth would begin anew at a first message.
func isNTLMMessage(token []byte, kind byte) bool {
	return isNTLM(token) && bytes.HasPrefix(token[8:], []byte{kind, 0, 0, 0})
}

// ntlmText returns the text field that is described at an offset, or "" if the message has none.
func ntlmText(message []byte, at int, unicode bool) string {
	if len(message) < at+8 {
		return ""
	}
	size := int64(binary.LittleEndian.Uint16(message[at:]))
	start := int64(binary.LittleEndian.Uint32(message[at+4:]))
	if size > maxNTLMName || start+size > int64(len(message)) {
		return ""
	}
	text := message[start : start+size]
	if !unicode {
		return string(text)
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(text[2*i:])
	}
	return string(utf16.Decode(units))
}

// negotiateNTLM takes the client's first message and returns the challenge.
func (e *Exchange) negotiateNTLM(token []byte) ([]byte, error) {
	switch {
	case !e.policy.NTLM:
		return nil, Refusal("the client has no Kerberos ticket and tries NTLM, which is off; " +
			"let it connect to a host name for which SMTPSVC/HOST is registered")
	case !isNTLMMessage(token, 1):
		return nil, errToken
	}
	var err error
	if e.checker, err = e.acceptor.startChecker(e.ctx); err != nil {
		return nil, err
	}
	text, err := e.checker.ask("YR", token, "TT")
	if err != nil {
		return nil, err
	}
	challenge, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(challenge) <= challengeFlags {
		return nil, errors.New("ntlm_auth has sent no valid challenge")
	}
	e.next = func(response []byte) ([]byte, error) { return nil, e.authenticateNTLM(challenge, response) }
	return challenge, nil
}

// authenticateNTLM lets the domain check the client's response.
func (e *Exchange) authenticateNTLM(challenge, response []byte) error {
	unicode := challenge[challengeFlags]&1 != 0
	user := ntlmText(response, authenticateUser, unicode)
	if !isNTLMMessage(response, 3) || user == "" || strings.ContainsRune(user, 0) {
		return Refusal("the NTLM response names no user")
	}
	e.Principal = ntlmText(response, authenticateDomain, unicode) + `\` + user
	// Guesses are counted without the domain, because a domain controller reads an unknown one as its own.
	if err := e.policy.Guess(UserOf(user)); err != nil {
		return err
	}
	name, err := e.checker.ask("KK", response, "AF")
	if err != nil {
		return err
	}
	e.Principal = windowsName(name, ntlmText(challenge, challengeTarget, unicode))
	return nil
}

// windowsName undoes the settings "winbind separator" and "winbind use default domain". The usual
// separators cannot be part of a user's name.
func windowsName(name, ownDomain string) string {
	if i := strings.IndexAny(name, `\+/`); i >= 0 {
		return name[:i] + `\` + name[i+1:]
	}
	return ownDomain + `\` + name
}
