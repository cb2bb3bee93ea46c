// Package grants lets people without a certificate act in the web console. See decision 44.
//
// [Service] runs in a member of etcd. It verifies a person's credential, and signs grants for the
// node that asks. [Sessions] runs in that node. It keeps each person's ticket, with which it renews
// the grants until the session ends.
package grants
