// Package hostusers delivers mail to the users of this host: into /var/mail, into a home folder, or to a
// command such as procmail. A [Transport] delivers to a program or into virtual mailboxes.
//
// A node has no right to do that, so an [Agent] runs as root in a process of its own and takes the
// mail by LMTP. The node chooses only the recipient. Files and commands come from a [Config] that
// only root can write, and each delivery runs in a child process with the rights of its user.
package hostusers
