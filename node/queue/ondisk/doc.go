// Package ondisk has the formats in which the spool stores queues: the [Key] that names a queue, and the [Tag] of each entry.
// Both are released, so every later version must read them.
package ondisk
