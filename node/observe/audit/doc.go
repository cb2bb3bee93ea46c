// Package audit keeps the records of the admin calls that did more than read, and merges those of several nodes.
//
// A node has one file of JSON lines for each UTC day. A record is on disk before its call is answered. An identical
// call of the same day only raises the count in its line. Each kind of caller has its own share of a file, so a flood
// erases nothing and takes no room from the others. Whatever cannot be kept is still counted, in a record with a gap.
package audit
