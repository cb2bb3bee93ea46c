// Package recovery makes and opens the automatic backups of an organisation.
//
// A [Key] is the one secret that brings an organisation back, and no host has it. The [Escrow] names
// its public half, and holds the root's key sealed to it. Each member of etcd writes backups that are
// encrypted to the key and signed by the member. [Open] follows that signature back to the roots for
// which the key itself has vouched, because anybody can encrypt to a public key.
//
// Each node seals its ACME keys and secret files to the same key, and a [Depositor] hands them to etcd. Nothing in such
// a deposit is trusted: [Backup.WriteFiles] runs as root, and takes the paths from the configuration.
//
// Members make the backups because only they have every secret. The root signs the escrow, so no node can put its own
// key there. A signature does not prove that a backup is the newest, and the thief of a member's or the issuer's key
// can sign a backup that omits the revocation of that key.
package recovery
