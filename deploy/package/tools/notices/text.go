package main

import (
	"fmt"
	"slices"
	"strings"
)

// ownLicence is that of Postroad itself.
const ownLicence = "Apache-2.0"

// build.sh reads the line "All licences:", and check.sh reads the lines "Module:".
const preface = `Third-party notices of Postroad

Postroad itself is under the Apache License 2.0; see the file LICENSE. The programs
postroad and postroadctl also contain the Go modules below. The module "std" is Go's
own library and runtime, whose source is at https://go.dev/dl/. To get the source of
any other module, run "go mod download -json MODULE@VERSION".

The container image also has the CA certificates of the system that built it, in
/etc/ssl/certs/ca-certificates.crt. Mozilla's list of these certificates is subject to
the Mozilla Public License 2.0, https://mozilla.org/MPL/2.0/. Its source is the file
certdata.txt of NSS, at https://hg.mozilla.org/projects/nss/.

All licences: %s
`

// notices returns the text that goes with the programs.
func notices(modules []*module) string {
	all := []string{ownLicence}
	for _, m := range modules {
		all = append(all, m.licences...)
	}
	slices.Sort(all)

	var b strings.Builder
	fmt.Fprintf(&b, preface, expression(slices.Compact(all)))
	for _, m := range modules {
		fmt.Fprintf(&b, "\n%s\nModule: %s %s\nLicences: %s\n", strings.Repeat("=", 80), m.path, m.version, expression(m.licences))
		// Section 3.2 of the MPL demands that recipients are told how to get the source.
		if slices.Contains(m.licences, "MPL-2.0") {
			fmt.Fprintf(&b, "Source: https://%s, or go mod download -json %[1]s@%s\n", m.path, m.version)
		}
		for _, data := range m.data {
			fmt.Fprintf(&b, "\n%s\n", data.notice)
		}
		for _, d := range m.documents {
			fmt.Fprintf(&b, "\n----- %s -----\n\n%s\n", d.name, strings.TrimRight(d.text, "\n"))
		}
	}
	return b.String()
}

// expression says in the words of SPDX that all of the licences apply.
func expression(licences []string) string { return strings.Join(licences, " AND ") }
