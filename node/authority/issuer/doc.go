// Package issuer gives nodes and etcd members their certificates, and renews them.
//
// One node of the organisation is the issuer. It has the key of the host authority, which package
// trust honours for nodes and etcd members only. A new host gets its first certificates with a
// token ([Join]), and every holder runs a [Renewer] from then on. The first host is its own
// issuer, and gets its certificates without a network ([Found]).
//
// Every node runs an [Issuer] on its admin port. A node without the key refers holders to the node
// that has it, so a host that was switched off finds an issuer that has moved. Neither side of a
// renewal needs etcd.
//
// A host that cannot reach the issuer asks a neighbour to forward its connection ([Issuer.AdmitApplicant]).
// TLS still ends at the issuer.
//
// A renewal keeps the key, so it writes one file, and no crash leaves a key without its certificate. A stolen key
// therefore works until it is revoked. Joins and renewals select an ALPN name of their own and never reach the gRPC
// server, whose calls can thus rely on a verified certificate.
package issuer
