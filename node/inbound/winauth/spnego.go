package winauth

import (
	"encoding/asn1"
	"slices"
)

// The object identifiers of mechanisms, in DER.
const (
	oidSPNEGO   = "\x06\x06\x2b\x06\x01\x05\x05\x02"
	oidKerberos = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	oidNTLM     = "\x06\x0a\x2b\x06\x01\x04\x01\x82\x37\x02\x02\x0a"
)

// The values of negState (RFC 4178 section 4.2.2).
const (
	acceptCompleted  = 0
	acceptIncomplete = 1
)

// unframe splits the first token of a mechanism (RFC 2743 section 3.1). Both results are empty for
// any other input.
func unframe(token []byte) (mechanism string, inner []byte) {
	var outer, oid asn1.RawValue
	if _, err := asn1.Unmarshal(token, &outer); err != nil || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return "", nil
	}
	inner, err := asn1.Unmarshal(outer.Bytes, &oid)
	if err != nil {
		return "", nil
	}
	return string(oid.FullBytes), inner
}

// frame is the reverse of unframe.
func frame(mechanism string, inner []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(mechanism), inner...)})
}

type negTokenInit struct {
	Mechanisms []asn1.RawValue `asn1:"explicit,tag:0"`
	Flags      asn1.BitString  `asn1:"explicit,optional,tag:1"`
	Token      []byte          `asn1:"explicit,optional,tag:2"`
}

type negTokenResp struct {
	State     asn1.Enumerated       `asn1:"explicit,optional,default:-1,tag:0"`
	Mechanism asn1.ObjectIdentifier `asn1:"explicit,optional,tag:1"`
	Token     []byte                `asn1:"explicit,optional,tag:2"`
}

// spnego takes the client's list of mechanisms, and its token for the first of them. The checksum
// of the list is not needed: Kerberos is taken only as the first choice, and NTLM only where the
// policy allows it anyway.
func (e *Exchange) spnego(token []byte) ([]byte, error) {
	var offer negTokenInit
	if _, err := asn1.UnmarshalWithParams(token, &offer, "explicit,tag:0"); err != nil || len(offer.Mechanisms) == 0 {
		return nil, errToken
	}
	if mechanism, _ := unframe(offer.Token); mechanism == oidKerberos {
		k, err := e.kerberos(offer.Token)
		if err != nil {
			return nil, err
		}
		e.next = func([]byte) ([]byte, error) { return nil, nil }
		// Windows lists Kerberos first under an identifier of its own, and expects to get that back.
		return spnegoAnswer(acceptCompleted, string(offer.Mechanisms[0].FullBytes), k.reply)
	}
	if !slices.ContainsFunc(offer.Mechanisms, func(m asn1.RawValue) bool { return string(m.FullBytes) == oidNTLM }) {
		return nil, Refusal("the client offers neither a Kerberos ticket nor NTLM")
	}
	if isNTLM(offer.Token) {
		return e.ntlmInSPNEGO(oidNTLM, offer.Token)
	}
	e.next = inSPNEGO(func(token []byte) ([]byte, error) { return e.ntlmInSPNEGO("", token) })
	return spnegoAnswer(acceptIncomplete, oidNTLM, nil)
}

// ntlmInSPNEGO answers NTLM's first message. The reply 235 answers the last one, which is all that
// .NET waits for.
func (e *Exchange) ntlmInSPNEGO(mechanism string, token []byte) ([]byte, error) {
	challenge, err := e.negotiateNTLM(token)
	if err != nil {
		return nil, err
	}
	e.next = inSPNEGO(e.next)
	return spnegoAnswer(acceptIncomplete, mechanism, challenge)
}

// inSPNEGO unpacks the client's token for a step.
func inSPNEGO(s step) step {
	return func(token []byte) ([]byte, error) {
		var r negTokenResp
		if _, err := asn1.UnmarshalWithParams(token, &r, "explicit,tag:1"); err != nil {
			return nil, errToken
		}
		return s(r.Token)
	}
}

// spnegoAnswer makes a token for the client. Only the first one names the mechanism.
func spnegoAnswer(state asn1.Enumerated, mechanism string, token []byte) ([]byte, error) {
	r := negTokenResp{State: state, Token: token}
	if _, err := asn1.Unmarshal([]byte(mechanism), &r.Mechanism); err != nil && mechanism != "" {
		return nil, errToken
	}
	return asn1.MarshalWithParams(r, "explicit,tag:1")
}
