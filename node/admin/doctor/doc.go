// Package doctor has the table of the checks of `postroadctl doctor`, and judges the facts that
// package examine and the admin API gather for them. It is pure.
//
// A new check needs a row in the table, a function here that turns facts into findings, and an
// exam in package examine that gathers those facts. The manual's page is made from the table. A cure
// that names a tool of the host also needs an entry in image.go.
package doctor
