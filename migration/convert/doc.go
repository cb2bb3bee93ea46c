// Package convert holds what the converters of other mail servers' configurations share.
//
// A converter reads its source and fills a [Result]. It adds objects, and accounts for each setting
// of the source as converted, not needed or not possible. The result places the objects on a
// [Target], checks that they can be applied there, and writes them as an organisation file.
//
// The package does no I/O of its own. Only postroadctl imports it, so a node carries none of it.
package convert
