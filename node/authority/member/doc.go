// Package member runs a member of etcd inside this process, for `postroad etcd` and `postroad up`.
// [Start] starts it once. [Serve] also restarts it when its authorities change.
//
// A member with an Identity listens itself, and judges each request by the caller's certificate
// and by the directory in its own store. It refuses deleted servers and unsigned writes, withholds
// secrets from servers in the perimeter, and can show them recipients only as hashes. A member also
// does the chores that etcd leaves to its administrator: it joins as a learner, follows the
// addresses of its peers, and frees space.
//
// etcd's own listeners would accept every certificate of the authority, and never check a connection again. etcd has no
// hook for the connections that it opens to its peers, so a lost member must be removed as well as revoked.
//
// The client is store/etcd.
package member
