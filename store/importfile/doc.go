// Package importfile reads the files in which other systems give away their recipients: tables, LDIF,
// and Postfix's aliases and virtual. It is pure: octets go in, entries for an import come out.
// What attributes and columns mean is in store/people.
//
// A line that cannot be read becomes an entry with a problem, and the rest goes on. No such line
// is quoted, as it may have a password, and nothing that a file refers to is opened.
package importfile
