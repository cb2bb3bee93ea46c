package winauth

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

const (
	// maxSkew is the default of Windows and of MIT Kerberos.
	maxSkew = 5 * time.Minute
	// minCipher is a confounder and the longest checksum. The library panics at a shorter text.
	minCipher = 16 + 24
	// The identifiers of tokens are those of RFC 4121 section 4.1.
	tokenRequest, tokenReply = "\x01\x00", "\x02\x00"
	// noLayer is the bit for a session without a security layer (RFC 4752 section 3.3).
	noLayer = 1
)

// securityContext is what a client and the server share once a ticket is accepted.
type securityContext struct {
	reply    []byte // proves the server to the client; nil if the client has not asked for that
	key      types.EncryptionKey
	flags    byte // of the server's tokens
	sequence uint64
}

// kerberos checks a ticket and its authenticator (RFC 4120 section 3.2.3). Addresses in the ticket
// are ignored, as they are by Windows, because NAT and load balancers change them.
func (e *Exchange) kerberos(token []byte) (*securityContext, error) {
	mechanism, inner := unframe(token)
	inner, isRequest := bytes.CutPrefix(inner, []byte(tokenRequest))
	var r messages.APReq
	if mechanism != oidKerberos || !isRequest || r.Unmarshal(inner) != nil {
		return nil, errToken
	}
	shortestCipher := min(len(r.Ticket.EncPart.Cipher), len(r.EncryptedAuthenticator.Cipher))
	if len(r.Ticket.SName.NameString) == 0 || shortestCipher < minCipher {
		return nil, errToken
	}
	if err := e.openTicket(&r.Ticket); err != nil {
		return nil, err
	}
	t := &r.Ticket.DecryptedEncPart
	a := &r.Authenticator
	now := time.Now()
	e.Principal = t.CName.PrincipalNameString() + "@" + t.CRealm
	if r.DecryptAuthenticator(t.Key) != nil || !a.CName.Equal(t.CName) || a.CRealm != t.CRealm {
		return nil, Refusal("the authenticator does not belong to the ticket")
	}
	made := a.CTime.Add(time.Duration(a.Cusec) * time.Microsecond)
	switch {
	case now.Sub(made).Abs() > maxSkew:
		return nil, Refusal(fmt.Sprintf("the clocks of the client and this host differ by %s, and may differ by 5m; correct them",
			now.Sub(made).Abs().Round(time.Second)))
	case t.Flags.At(flags.Invalid) == 1, t.StartTime.Sub(now) > maxSkew, now.Sub(t.EndTime) > maxSkew:
		return nil, Refusal("the ticket has expired or is not valid yet")
	}
	if err := e.acceptor.replays.admit(r.EncryptedAuthenticator.Cipher, made, now); err != nil {
		return nil, err
	}
	return newSecurityContext(&r)
}

// openTicket tries each key, whatever its name and version. All service names of an account in
// Active Directory share their keys, while ktpass writes only one name. A ticket carries the name
// unprotected, so comparing it would prove nothing.
func (e *Exchange) openTicket(t *messages.Ticket) error {
	if !isAES(t.EncPart.EType) {
		return Refusal(fmt.Sprintf("the ticket has the encryption type %d, and must have AES; "+
			"set msDS-SupportedEncryptionTypes of the service's account to 24", t.EncPart.EType))
	}
	k, err := ReadKeytab(e.policy.KeytabFile)
	if err != nil {
		return err
	}
	for _, key := range k.keys {
		if key.KeyType == t.EncPart.EType && t.Decrypt(key) == nil {
			return nil
		}
	}
	e.WrongTicket = t.EncPart.Cipher
	return Refusal(fmt.Sprintf("no key in %s opens the ticket for %.100q with key version %d; export the keytab of that service again",
		e.policy.KeytabFile, t.SName.PrincipalNameString()+"@"+t.Realm, t.EncPart.KVNO))
}

func newSecurityContext(r *messages.APReq) (*securityContext, error) {
	session := r.Ticket.DecryptedEncPart.Key
	a := &r.Authenticator
	c := &securityContext{key: session, flags: gssapi.MICTokenFlagSentByAcceptor, sequence: uint64(uint32(a.SeqNumber))}
	if a.SubKey.KeyType != 0 {
		c.key = a.SubKey
	}
	if !isAES(c.key.KeyType) {
		return nil, Refusal("the session key is not an AES key; allow AES for Kerberos on the client")
	}
	if n := len(c.key.KeyValue); n != 16 && n != 32 {
		return nil, errToken
	}
	if r.APOptions.At(flags.APOptionMutualRequired) == 0 {
		return c, nil
	}
	// With a fresh key, the client's choice of a layer cannot be replayed to another node.
	c.key.KeyValue = make([]byte, len(c.key.KeyValue))
	rand.Read(c.key.KeyValue)
	c.flags = c.flags | gssapi.MICTokenFlagAcceptorSubkey
	c.sequence = 1
	reply, err := messages.NewAPRep(session, messages.EncAPRepPart{CTime: a.CTime, Cusec: a.Cusec, Subkey: c.key, SequenceNumber: int64(c.sequence)})
	if err != nil {
		return nil, err
	}
	encoded, err := reply.Marshal()
	if err != nil {
		return nil, err
	}
	c.reply, err = frame(oidKerberos, append([]byte(tokenReply), encoded...))
	return c, err
}

// offerLayer offers only a session without a security layer.
func (c *securityContext) offerLayer() ([]byte, error) {
	t := gssapi.WrapToken{Flags: c.flags, SndSeqNum: c.sequence, Payload: []byte{noLayer, 0, 0, 0}}
	if err := t.SetCheckSum(c.key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil {
		return nil, err
	}
	t.EC = uint16(len(t.CheckSum))
	return t.Marshal()
}

// checkLayer takes the client's choice. The authorization identity in it is ignored: programs fill it
// with any user name that they were given, and a client only ever acts as its principal.
func (c *securityContext) checkLayer(token []byte) error {
	var t gssapi.WrapToken
	if t.Unmarshal(token, false) != nil || len(t.Payload) < 4 {
		return errToken
	}
	// Windows rotates the data (RFC 4121 section 4.2.5), which the library does not undo.
	data := token[gssapi.HdrLen:]
	turn := int(t.RRC) % len(data)
	data = slices.Concat(data[turn:], data[:turn])
	t.Payload, t.CheckSum = data[:len(t.Payload)], data[len(t.Payload):]
	if valid, _ := t.Verify(c.key, keyusage.GSSAPI_INITIATOR_SEAL); !valid {
		return Refusal("the client's choice of a security layer has a wrong checksum")
	}
	if t.Payload[0]&^noLayer != 0 {
		return Refusal("the client asks for a security layer, which is not offered; let it use TLS instead")
	}
	return nil
}
