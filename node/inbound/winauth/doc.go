// Package winauth is the server side of integrated Windows authentication. It proves which
// principal a client is, and leaves it to the caller what that principal may do.
//
// AUTH GSSAPI comes in three forms, which the first token tells apart:
//
//   - Kerberos as in RFC 4752, from programs on Unix. It ends with the choice of a security layer.
//   - SPNEGO (RFC 4178) with Kerberos or NTLM inside, from .NET. It ends without that choice.
//   - Bare NTLM, which Windows sends when it gets no ticket for the server.
//
// Kerberos tickets are checked with a keytab, without a connection to the domain. NTLM is checked
// by Samba's ntlm_auth. No security layer is offered, because TLS protects the session.
package winauth
