// Package setup is `postroad init` and `postroad join`. Both turn a host that has only the programs
// into a running node: [Init] makes a new organisation, and [Join] enters an existing one.
//
// [Recover] is `postroad recover`. It gathers findings from a backup and from the hosts that have
// survived, plans its steps with a pure function, and takes them with the same means.
//
// Init and Join check the host before they write, and then record what they were asked for in setup.json.
// Each later step leaves alone what it finds, so a second run continues where the first one failed.
// A host that has a node's files but no setup.json was set up by hand, and is refused.
//
// The node and the member of etcd run as units of systemd, or as child processes in the foreground.
//
// # Parts
//
// [Host] describes the host: its paths, its users and its files. Each command has a type that embeds the Host and holds
// the command's steps, so one command cannot call the steps of another:
//
//	founder          `postroad init` (init.go)
//	reconfigurer     `postroad reconfigure` (reconfigure.go)
//	joiner           `postroad join` (join.go)
//	rescue           `postroad recover` (recover.go and recover_*.go)
//	rootReplacement  `postroad recover --new-authority` and `--trust` (new_authority.go)
//
// The commands share these parts:
//
//	prompter         asks questions at the terminal (prompt.go)
//	launcher         starts the services and waits for them (services.go)
//	ctlRunner        runs postroadctl (ctl.go)
//	contextSaver     stores the administrator's context (context.go)
//
// In the foreground, the first host also runs a follower (follow.go), which applies changed flags, secrets and a mounted file.
//
// # Later changes
//
// The follower and the reconfigurer make a change in the same way (change.go). The new flags revise the stored answers
// (revise.go). The objects of the old and of the new answers are compared with the stored objects, field by field
// (merge.go), and the result is written in one transaction or refused. Each identity has its own copy of its secret
// (copies.go), so a refused change leaves the secret in use alone.
package setup
