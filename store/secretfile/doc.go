// Package secretfile reads the passwords, URLs, key pairs, CA bundles and keytabs that the configuration names.
// Nodes, doctor and the setup all read them here, so they agree on which files are usable.
//
// Text and PEM may be in UTF-8 or UTF-16, with a byte order mark and with any line end. [Read] changes no byte.
// Nothing is cached, so a changed file needs no restart. An [*Error] names one fix, and never quotes the content.
package secretfile
