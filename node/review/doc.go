// Package review tells what a change of the configuration does, for every command that makes or previews one.
//
// It has no rules of its own for mail. It puts the same question to the code of a node before the change and after it,
// through package simulate, and reports the differences:
//
//   - who may send, to where and as whom (clients.go for the recent clients, access.go for all others);
//   - where mail goes from each server (routes.go, takeaway.go);
//   - what becomes of the mail that is queued now (queued.go);
//   - both of these during an outage, and after it (outage.go);
//   - which routing groups get a smaller part of a provider's limits (limits.go);
//   - which require rules become weaker (require.go);
//   - which rewrite rules miss the mail that has passed a scanner (scanners.go).
//
// A review never fails, and never keeps a change from being made. A check that lacks its source says so, but only if
// the change could matter to it, so that a harmless change has no warning.
package review
