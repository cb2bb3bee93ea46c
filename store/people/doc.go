// Package people knows what the attributes of other directories and the columns of their exports
// mean. It is pure: a [Record] goes in, an entry for an import comes out. Whether that entry can
// be stored is for store/directory to say.
//
// One set of defaults serves Active Directory with and without Exchange, inetOrgPerson, the groups
// of OpenLDAP and inetLocalMailRecipient: their attributes do not contradict each other.
//
// It fails closed. An entry with a restriction or a list of members that cannot be read whole has
// a problem: it never becomes an open or an empty group.
package people
