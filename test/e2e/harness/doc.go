// Package harness starts what the end-to-end tests need: organisations of real
// node processes, and the peers that others wrote. Every process and folder
// belongs to one test and ends with it.
//
// [Up] makes every organisation strict, as `postroad init` does. A test that is about something
// else calls [UpNotStrict] and gives its reason there.
//
// [Cluster.Settle] waits until the running nodes use the newest configuration, agree on link state and
// reach each other. Up, Apply, Edit, Change and StartNode call it. A test that is about the time in between
// says so with [Cluster.WithoutSettling]. Nodes that are no Cluster are checked with [Settled].
//
// A missing program fails the test with the command that installs it. A test that needs Docker, a flag for long runs or
// another processor skips itself and says why, and test/verdict lists it at the end of `make test-all`.
package harness
