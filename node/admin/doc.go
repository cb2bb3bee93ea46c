// Package admin is the node's gRPC API: what postroadctl, grpcurl and the other
// nodes ask. It reads snapshots and passes commands on; it decides nothing.
//
// The same services are served on a unix socket that only its owner may open,
// in the clear, and on TCP with mutual TLS. Over TCP, nodes that are in the directory may read, and
// a user may do what the role in the certificate allows; roles.go adds the rules that depend on
// the request. The table in node/authority/trust/rights.go has a row for each call, and a
// call without a row is refused.
//
// Some questions concern all nodes (queues, tracking, digests). The asked node
// passes them on and says which nodes did not answer; none is waited for longer
// than [peerTimeout].
package admin
