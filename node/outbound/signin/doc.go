// Package signin gets the OAuth 2.0 tokens and reads the certificates with which a connector proves
// its identity to a smart host.
//
// Secrets stay in their files, and tokens stay in memory. All connections of a node share one token
// for each account. That token is renewed in the background after half its life, so mail waits for
// the token service only after a start or a long pause.
//
// Every failure is a [Problem], which says what an administrator can do about it.
package signin
