// Package phrase is the one place where Postroad recognises a cause by its words.
//
// Within a process, causes are values. Some causes arrive only as text: from another node, which
// may run an older version, from a file that an older version wrote, or from a library through
// gRPC. The writer and the reader of such a text both take its words from this file. The words are
// part of the protocol between versions, so they must not change. The text around them may.
package phrase

import (
	"fmt"
	"strings"
)

// Phrase is a fixed part of a text.
type Phrase string

// In reports whether the text contains the phrase.
func (p Phrase) In(text string) bool { return strings.Contains(text, string(p)) }

// Begins reports whether the text begins with the phrase.
func (p Phrase) Begins(text string) bool { return strings.HasPrefix(text, string(p)) }

// Reasons why a node refuses mail. Each is the whole text in link state.
const (
	VirtualServerStopped = "the virtual server is stopped"
	VirtualServerPaused  = "the virtual server is paused"
	VirtualServerFailed  = "the virtual server cannot start"
	NoSecondCopy         = "no second copy can be stored"
	DiskHangs            = "the disk does not answer"
)

// Phrases in the answers of nodes, in tracking events and in messages.
const (
	ByMX            Phrase = " (MX)"                         // ends the name of a next hop that DNS names
	RedirectedTo    Phrase = "redirected to "                // begins the name of a next hop that a redirect has chosen
	HeldBy          Phrase = "held by "                      // begins the reason of a route whose mail waits for a connector
	TakenOver       Phrase = "taken over from "              // in a message that was sent from its second copy
	PathMTU         Phrase = "MTU of the path"               // in the error of a transfer that stalls
	HandshakeStalls Phrase = "TLS handshake with it stalls"  // in the reason why a probe waits
	ChangesWait     Phrase = "changes wait"                  // begins the error of an import that only an administrator may store
	Unsigned        Phrase = "no administrator has signed"   // in the refusal of a call or a write
	LocalUser       Phrase = "uid "                          // begins the peer of a tracking event for mail from a local program
	RefusedByCheck  Phrase = "; refused by "                 // precedes a check's name at the end of a refusal in message tracking
	UnableToRelay   Phrase = "Unable to relay for "          // precedes the recipient in the SMTP reply to a client that may not relay
	LessSpecific    Phrase = "less specific than "           // precedes the winner in the reason why a connector was not chosen
	NewRevision     Phrase = "directory revision %d, was %d" // the format of the trigger of a routing table whose configuration has changed
	// ManualOnHost and ManualInImage precede the name of a page in a finding. The console links to that page.
	ManualOnHost  Phrase = "/usr/share/doc/postroad/"
	ManualInImage Phrase = "the manual's page "
	// NoAnswerWithin begins the error of a member of etcd that neither answered nor refused in time.
	NoAnswerWithin Phrase = "no answer within "
	// RetryOfMessages begins what a queue waits for if its next hop works, but has deferred single messages.
	RetryOfMessages Phrase = "retry of deferred messages"
	// OutOfTime stands for the reply in a test that has ended before the host's timeout.
	OutOfTime Phrase = "no answer came before the time of the test was over"
	// NoReplyInTime precedes the step at which a host that has accepted the connection fell silent.
	NoReplyInTime Phrase = "timed out while waiting for the answer to "
	// HelpDeskMayNot begins the refusal of a change that is beyond the role helpdesk.
	HelpDeskMayNot Phrase = "the help desk may not"
	// SessionMayNot begins a member's refusal of a change that only postroadctl may make.
	SessionMayNot Phrase = "a session of the web console may not"
	// StateHidden begins a member's report that the account of an LDAP source lacks a right.
	StateHidden Phrase = "Active Directory hides the state of users"
	// ToUndo follows a loss in the review of a change that was made, and precedes the advice.
	ToUndo Phrase = "; to undo the change, "
	// Reset ends the warning that apply puts fields back to their defaults.
	Reset Phrase = "because apply replaces the whole object; to keep a setting, write it in the file"
)

// Phrases in the errors of node/authority/trust, which [FaultOf] classifies.
const (
	CertificateExpired     Phrase = "certificate expired"
	CertificateNotYetValid Phrase = "certificate not yet valid"
	NotOfClusterCA         Phrase = "not signed by the cluster CA"
	PeerIs                 Phrase = "the peer is "
	ClockJumped            Phrase = "clock has jumped"
	certificateWithdrawn   Phrase = "certificate withdrawn"
)

// Phrases in the errors of a connection that needs TLS and gets none. The last two end the error, so that link state keeps them.
const (
	NoSTARTTLS     Phrase = "the host does not offer STARTTLS"
	InspectsESMTP  Phrase = "a firewall inspects ESMTP"
	NodeWithoutTLS Phrase = "a node needs STARTTLS"
)

// Phrases in the errors of a host that has failed a verification which is on by default.
const (
	PasswordNeedsVerified Phrase = "a password needs a verified host"
	OfMTASTS              Phrase = "MTA-STS: "
)

// OfRateLimit begins the reason for which a rate limit holds a message. Spools store it.
const OfRateLimit Phrase = "rate limit: "

// Phrases of the operating system, of crypto/x509 and of gRPC.
const (
	OfX509           Phrase = "x509: "
	OtherName        Phrase = "x509: certificate is valid for "
	PermissionDenied Phrase = "permission denied"
	AddressInUse     Phrase = "in use"
	MessageTooLarge  Phrase = "larger than max"
	ConnectionFailed Phrase = "connection error"
	ConnectionLost   Phrase = "error reading from server"
)

// Withdrawn words the refusal of a withdrawn certificate. whose is "own" or "peer".
func Withdrawn(holder, since, whose string) string {
	return fmt.Sprintf("%s, since %s: %s %s", holder, since, whose, certificateWithdrawn)
}

// WithdrawnSince returns the time in a peer's refusal of the holder's certificate, or false if
// the text is no such refusal.
func WithdrawnSince(text, holder string) (since string, ok bool) {
	_, rest, named := strings.Cut(text, holder+", since ")
	since, _, withdrawn := strings.Cut(rest, ": peer "+string(certificateWithdrawn))
	// A failed handshake has the same words about a peer that uses the holder's name.
	return since, named && withdrawn && !strings.Contains(text, "handshake")
}

// WithoutCure returns the first part of an error of the form "what is wrong; what to do".
func WithoutCure(text string) string {
	problem, _, _ := strings.Cut(text, "; ")
	return problem
}

// Fault is the kind of failure that kept one node from connecting to another, or to etcd.
type Fault int

// Faults. "Own" is the side that dialled, and "peer" the side that was dialled.
const (
	FaultOther         Fault = iota
	FaultRefused             // nothing listens at the address
	FaultSilent              // packets are lost or turned back on the way
	FaultDNS                 // the name has no address
	FaultOtherNode           // another node answers at the address
	FaultOwnExpired          // the own certificate has expired
	FaultPeerExpired         // the peer's certificate has expired
	FaultCAExpired           // the authority's certificate has expired
	FaultNotYetValid         // a certificate begins later than the own clock says it is
	FaultUntrusted           // the peer's certificate is of an unknown authority
	FaultRejected            // the peer does not accept the own certificate
	FaultOwnWithdrawn        // the own certificate is withdrawn
	FaultPeerWithdrawn       // the peer's certificate is withdrawn

	// Only a trial connection finds these faults. No text has words for them.
	FaultStalls   // small packets reach the peer and return, and large ones do not
	FaultHangs    // the peer's host accepts the connection, and its process does not react
	FaultFiltered // the port is silent, and another port of the same host is not
	FaultStopped  // the port is silent, and the host refuses connections to its SMTP port
)

// signs are the words of node/authority/trust, crypto/tls and net for each fault. The first match wins:
// a DNS question that times out is a fault of DNS.
var signs = []struct {
	words Phrase
	fault Fault
}{
	{"own " + CertificateExpired, FaultOwnExpired},
	{"peer " + CertificateExpired, FaultPeerExpired},
	{"own " + certificateWithdrawn, FaultOwnWithdrawn},
	{"peer " + certificateWithdrawn, FaultPeerWithdrawn},
	{"CA " + CertificateExpired, FaultCAExpired},
	{CertificateNotYetValid, FaultNotYetValid},
	{NotOfClusterCA, FaultUntrusted},
	{"x509: certificate signed by unknown authority", FaultUntrusted},
	{" is before ", FaultNotYetValid}, // "x509: certificate has expired or is not yet valid: current time … is before …"
	{"x509: certificate has expired", FaultPeerExpired},
	{"remote error: tls: bad certificate", FaultRejected},
	{"remote error: tls: expired certificate", FaultRejected},
	{"remote error: tls: unknown certificate", FaultRejected},
	{"remote error: tls: certificate required", FaultRejected},
	{PeerIs, FaultOtherNode},
	{"DNS", FaultDNS},
	{"lookup ", FaultDNS},
	{"no such host", FaultDNS},
	{"connection refused", FaultRefused},
	{"timeout", FaultSilent},
	{"timed out", FaultSilent},
	{"deadline exceeded", FaultSilent},
	{"no route to host", FaultSilent},
	{"is unreachable", FaultSilent},
}

// FaultOf classifies the reason why a connection failed.
func FaultOf(reason string) Fault {
	for _, s := range signs {
		if s.words.In(reason) {
			return s.fault
		}
	}
	return FaultOther
}

// OfNetwork reports whether the fault lies on the way, so that nothing is known of the peer's state.
func (f Fault) OfNetwork() bool { return f == FaultSilent || f == FaultStalls }

// Expired reports whether a certificate on either side has expired.
func (f Fault) Expired() bool {
	return f == FaultOwnExpired || f == FaultPeerExpired || f == FaultCAExpired
}

// OfCertificate reports whether the peer runs, and one side refused the other's certificate.
func (f Fault) OfCertificate() bool {
	return f.Expired() || f == FaultNotYetValid || f == FaultUntrusted || f == FaultRejected || f == FaultOwnWithdrawn || f == FaultPeerWithdrawn
}
