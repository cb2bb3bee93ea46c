// Package local delivers mail into files on this host: the maildirs of mailboxes, with their
// quotas, and the drop directories from which gateways take mail.
//
// A [Store] reports a message as delivered only when its content and its name are on disk. A
// crash at any step leaves no partial message where a reader would look for one.
//
// A maildir file is named by the message's origin, so a repeated delivery replaces the first copy while that is unread.
// During RCPT, only a recent count in maildirsize can show that a mailbox is full, because untrusted clients must not
// be able to make the node walk through folders.
package local
