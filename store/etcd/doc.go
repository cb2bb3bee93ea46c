// Package etcd keeps the organisation's configuration (store/directory) in etcd, changes
// it in transactions and tells those who follow it. Package protocol describes the keys, and
// node/authority/member runs the server.
//
// # Transactions
//
// A change is planned on what etcd holds at one revision, validated as if it were made,
// and committed if nothing that the plan depends on has changed since; otherwise it is
// planned anew. What it depends on:
//
//	the objects to change         each one's own revision
//	rules among configuration     touched/config
//	loops among groups, members   touched/groups
//	an address, a GUID            its guard: free, or held by somebody who gives it up
//	the addresses that it gets    that no RecipientPolicy was written
//	a policy with templates       touched/objects, for it has read all recipients
//	a mailbox's server            that it exists; deleting a server compares that
//	                              guard/home/SERVER/ is empty
//
// So two people who add mailboxes do not disturb each other, no writer reads a
// million recipients to add one, and still no interleaving breaks a rule.
//
// A large transaction that times out is sent again. Its comparisons let at most one copy succeed.
//
// # Log
//
// A change writes its entry of the log in its own transaction, one of several transactions in
// each of them: the revision of the entry is that of the change. IDs begin with the revision at
// which the change was planned, so that the oldest come first. Versions without a log
// change the directory without an entry.
//
// Beside an object lies its history, which the same transaction writes. It says who last changed each
// field, however long ago. A history that is older than its object catches up from the log.
//
// # Continuity
//
// A follower goes on only with the continuation of what it knows: an etcd with the same
// identity, an Organization, and the follower's last change in its history. All else is
// an accident (emptied, replaced, an older copy) until an administrator says otherwise,
// and [Directory.Watch] keeps asking without taking anything over. Who restores a
// directory on purpose lets it have a new identity and writes succeeds/ with the identity
// of the one that is lost: then all followers take it by themselves. A restore writes both in
// its last transaction: an etcd with objects and without an identity is not complete.
package etcd
