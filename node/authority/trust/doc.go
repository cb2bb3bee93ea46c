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
package trust
