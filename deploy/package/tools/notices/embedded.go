package main

// embedded is something that a package brings into the programs under terms that its module's licence files do not mention.
type embedded struct {
	importPath string
	licence    string // an SPDX identifier, or nothing for the public domain
	notice     string
}

func embeddedIn(m *module) []embedded {
	var found []embedded
	for _, data := range []embedded{
		{"golang.org/x/net/publicsuffix", "MPL-2.0", `The package publicsuffix contains the Public Suffix List. The list is subject to the
Mozilla Public License 2.0, https://mozilla.org/MPL/2.0/. Its source is at
https://publicsuffix.org/list/, and the package's file table.go names the revision.`},
		{"github.com/cockroachdb/logtags", "Apache-2.0", `The source files name the Business Source License, with the change date 2022-10-01.
By their own words, the Apache License 2.0 has governed them since that date.`},
		{"time/tzdata", "", `The package time/tzdata contains the IANA Time Zone Database, which is in the public domain.`},
	} {
		if m.packages[data.importPath] != "" {
			found = append(found, data)
		}
	}
	return found
}
