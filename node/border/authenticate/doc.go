// Package authenticate finds out whether a message is from the domain that it claims: SPF
// (RFC 7208), DKIM (RFC 6376) and DMARC (RFC 9989). [Check] gives a [Report], which is written as
// an Authentication-Results field (RFC 8601). What becomes of the message is the caller's decision.
//
// The sender chooses most names that are looked up, and may run their name servers. So a lookup
// that fails or hangs affects DMARC only if its name is aligned with the From domain: nobody gets
// past a policy by breaking a domain of his own.
//
// SPF is evaluated here because blitiri.com.ar/go/spf lacks %{p} and does not tell its resolver which type of address a
// term needs. go-msgauth is only the oracle of the DKIM tests, because it fails valid signatures that have b= inside
// another tag.
package authenticate
