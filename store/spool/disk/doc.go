// Package disk is the file system under the spool's Pebble store. Pebble fails permanently or ends the process when it
// cannot write its log, so this package hides such errors from it. Writes to a full disk wait for room. Other errors
// freeze the disk: every later write blocks forever, so the files stay unchanged (space.go). A disk that hangs is
// declared dead after a timeout (watchdog.go, timed.go). table_writer.go buffers writes of tables, Pebble's sorted
// data files, and log_writer.go makes the syncs of a new log cheaper.
// durable.go creates files and folders crash-safely, and stack.go detects which job of Pebble is calling.
//
// Pebble's own watch of the disk does not see reads. Probes decide whether a disk is slow (slow.go), because a node
// that mail avoids has no syncs to measure.
package disk
