// Package top counts who sends mail, where the mail goes and what goes wrong, for
// `postroadctl top` and for the metrics that add up over all nodes.
//
// The writer of the tracking log hands its batches to [Counter.Count], so no counting happens on
// the path of a message. A message counts on the node where it enters the organisation, and a
// recipient on the node where it ends, as [mail.Tally] says. The counts of all nodes can therefore
// be added without asking which messages they have in common ([Sum]).
//
// Each minute, each hour and each UTC day has a file. New counts are appended to all three, and a
// file that has grown is replaced by its sum. An answer reads one file for each step and host, however
// much mail there was. Only the sums are synced, so a crash loses the latest counts at most.
//
// Days are kept for 400 days and outlive their host, so they have only the tables without mail
// addresses. Each says from when it has the counts, and an answer names the gaps.
//
// A table keeps a limited number of names. Beyond that it forgets the smallest and remembers how
// much a forgotten name can have had, as in the summary of Misra and Gries.
package top
