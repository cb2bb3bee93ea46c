// Package recovery makes and opens the automatic backups of an organisation (decision 39).
//
// A [Key] is the one secret that brings an organisation back, and no host has it. The [Escrow] names
// its public half, and holds the root's key sealed to it. Each member of etcd writes backups that are
// encrypted to the key and signed by the member. [Open] follows that signature back to the roots for
// which the key itself has vouched, because anybody can encrypt to a public key.
package recovery
