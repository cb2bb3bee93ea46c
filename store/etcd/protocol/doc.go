// Package protocol holds what the client of etcd (store/etcd) and its members (node/authority/member)
// must agree on: the keys, their values, and the marks in gRPC metadata and errors.
//
// # Keys
//
// Everything lies below /postroad/ORGANIZATION/, values are empty unless said:
//
//	identity                    a UUID, written by the first change
//	succeeds/IDENTITY           this directory takes the place of the one with that
//	                            identity, by an administrator's word
//	deleted/server/NAME         this Server was deleted: its certificate opens nothing here
//	removed/apikey/FINGERPRINT  "revoked" if this API key never comes back, or "dropped"
//	ticket/END/NONCE/OPERATION  this permit has made its change
//	trust/record                further authorities and withdrawn certificates, as JSON
//	recovery/escrow             the public recovery key, the sealed root and the users
//	recovery/acme/SERVER        the ACME keys and secret files of that server, sealed to the recovery key
//	object/config/KIND/NAME     marshalled directoryv1.Object without its revision
//	object/recipient/NAME       the same; a range of its own, for it may be huge
//	guard/address/KEY           name of the recipient that owns the address
//	guard/guid/GUID             Kind/name of the object with this GUID
//	guard/home/SERVER/NAME      the recipient has its mailbox on the server
//	guard/group/NAME            the recipient is a distribution group, or names senders
//	touched/config              written by each change of configuration
//	touched/groups              written by each change of a group, and each
//	                            deletion of a recipient
//	touched/objects             written by each change
//	log/entry/ID                marshalled directoryv1.LogEntry: who changed what, and why
//	log/history/KIND/NAME       marshalled directoryv1.History: who last changed each field
//	log/unconfirmed             marshalled directoryv1.Unconfirmed, written with the change
//	log/undo/ID                 the objects before and after, see [PackChanges]
//
// Members up to 0.9.0 also left marks below hashed/ and proposes/, which nothing reads.
//
// The revision of an object is the etcd revision of its key.
package protocol
