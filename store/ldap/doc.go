// Package ldap reads the recipients of a DirectorySource: all of them, or an error.
//
// A [Reader] remembers what it has read. It lists the id, name and change stamp of every entry,
// and fetches those that differ. Unlike DirSync, syncrepl or a search for newer stamps, this shows
// deletions and moves to an ordinary account of any server.
//
// Each reading has a connection of its own. Referrals are never followed: the password goes only
// to the servers that an administrator has named.
package ldap
