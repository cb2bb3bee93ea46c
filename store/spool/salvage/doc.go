// Package salvage reads a damaged Pebble table and builds a replacement of the same size with all the readable
// data. A table consists of checksummed blocks: data, an index, properties, and a metaindex that locates the
// properties. A tombstone is a record of a key's deletion. table.go replaces data and index blocks,
// properties.go replaces the properties, and empty.go replaces a table of which nothing can be saved.
//
// The replacement keeps the table's bounds and sequence numbers. A copy of the whole store would need room, and would
// give the keys new sequence numbers, which could bring deleted mail back.
package salvage
