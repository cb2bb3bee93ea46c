// Package devices records what the clients that may relay by their address have sent, and which
// clients of the site were refused. [List] joins the records of all nodes with the configuration.
//
// The records are kept by IP address, so a device that gets its name later has its history. They
// live in memory, and one file keeps them over restarts.
//
// A client that keeps giving up at TLS handshakes has a record apart, which mail from its address does not erase.
//
// The same records have the last sign-in with each API key, which therefore costs no write to etcd.
//
// For 30 days they also keep a few sessions of each client that may relay or has authenticated, which the review of a
// change replays. If such a client is then refused, here or at another node, `doctor` replays its sessions too.
//
// An administrator removes a device that is called silent, so silence needs proof. Each node notes
// since when it has recorded each entry of the configuration, and up to when its records have gaps.
package devices
