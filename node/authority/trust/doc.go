// Package trust is who may claim to be whom inside the organisation: the
// cluster's certificate authority, the certificates it gives to hosts and
// people, and the TLS settings that check them.
//
// A certificate names its holder by a URI (RFC 5280 section 4.2.1.6):
//
//	postroad://ORGANIZATION/ROLE/NAME
//
// The root signs anybody. It also signs a host authority, whose key lives on one
// node and which counts for nodes and etcd members only. A [Record] tells holders
// of such authorities and of withdrawn certificates.
//
// Host names are not compared between nodes: nodes move between addresses, and
// what matters is which node answers, not where.
//
// A certificate has a name and no GUID, because a GUID exists only after its Server was created. The host authority is
// checked here and not by X.509 name constraints, which see only the host part of a URI. The record takes the place of
// revocation lists, which expire and would need the root's key for each revocation. It is no object, so neither an undo
// nor a restore takes a revocation back.
package trust
