// Package track keeps one record of every hand-over of a message: the message
// tracking log, its metrics, and one line of the node's own log each.
//
// [Log.Record] only appends to a buffer; one goroutine writes the buffer out
// every [FlushInterval], and before every Find. The buffer is bounded: if the
// disk cannot keep up, events are dropped and counted
// (postroad_tracking_dropped_total), because a record about mail must never hold
// up mail. The open file is not synced: a power failure may take the last seconds.
//
// The open file has JSON lines, and is named DAY.NUMBER.jsonl by UTC day. When it is full or
// its day is over, another goroutine closes it: it writes DAY.NUMBER.trk, with compressed blocks
// and an index, and then removes the lines. The oldest files go
// when they are older than Config.Retention, or when all together exceed Config.MaxBytes. Many that
// become too old at once (the clock was set, or the node was off) stay for another day.
//
// Refused clients have a buffer, a rate limit and a folder of their own, so that a flood of
// them displaces no record of accepted mail.
//
// [Log.Find] reads the files newest first. It asks the index of a closed file, and reads an open
// file line by line. It stops after [MaxScan] octets (a few seconds) and says that it did.
//
// # Closed files
//
// Tracking only appends and expires. A database would need compaction and repair, and would compete with the spool for
// syncs.
//
//	file     = segment... contents offset-of-contents   pack.go
//	segment  = block... and 64 pages of the index       block.go, index.go, keys.go
//
// Blocks, pages and the contents are frames with checksums (frame.go), so a damaged block costs only its own events.
package track
