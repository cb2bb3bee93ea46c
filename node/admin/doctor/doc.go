// Package doctor has the table of the checks of `postroadctl doctor`, and judges the facts that
// package examine and the admin API gather for them. It is pure.
//
// A check tries the thing itself if that sends no mail, calls no third party and spends no wrong password. A finding's
// cure is written for the package, with variants for the image and for a pod, among which [At] chooses.
//
// A new check needs a row in the table, a function here that turns facts into findings, and an
// exam in package examine that gathers those facts. The manual's page is made from the table. A cure
// that names a tool of the host also needs InImage.
package doctor
