// Package grants lets people without a certificate act in the web console.
// docs/contributing/design.md#console-sessions has the reasons.
//
// [Service] runs in a member of etcd. It verifies a person's credential, and signs grants for the
// node that asks. [Sessions] runs in that node. It keeps each person's ticket, with which it renews
// the grants until the session ends.
//
// No session may change who can sign in, because an intruder could then make a short grant last for ever. The node
// encrypts each session with a key from the browser's cookie, so a copy of its disk opens none. In etcd, each use of a
// session would be a write, and every inside node could read it.
package grants
