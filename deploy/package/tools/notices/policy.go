package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// allowed has the licences that a company can accept in a static program, and whose duties the notices fulfil.
func allowed() []string {
	return []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0"}
}

// goPatents is licensecheck's name for Go's file PATENTS. It only grants rights, and SPDX has no name for it.
const goPatents = "GooglePatentsFile"

// leastKnown is the percentage of a licence file that must be the text of known licences.
// The rest leaves room for headings, and for sentences that say which files a licence covers.
const leastKnown = 80

func rule() string {
	return "Each module in the programs needs a licence file, and may have only these licences: " + strings.Join(allowed(), ", ") + ".\n" +
		"Use another module; `go mod why -m MODULE` shows which package needs this one. If you have read the licence\n" +
		"and the notices fulfil its duties, allow it in deploy/package/tools/notices/policy.go."
}

// judge sets the module's licences, or says why it may not be linked. All licences in its documents count,
// even if the module offers a choice between them.
func (m *module) judge() error {
	licensed := false
	for _, d := range m.documents {
		scan := licensecheck.Scan([]byte(d.text))
		hasText := false
		for _, match := range scan.Match {
			if match.ID == goPatents {
				continue
			}
			if !slices.Contains(allowed(), match.ID) {
				return fmt.Errorf("its file %s has the licence %s, which is not allowed", d.name, match.ID)
			}
			hasText = hasText || !match.IsURL
			m.licences = append(m.licences, match.ID)
		}
		if !licenceName.MatchString(d.name) {
			continue
		}
		if !hasText || scan.Percent < leastKnown {
			return fmt.Errorf("its file %s has an unknown licence (%.0f %% of the text is known)", d.name, scan.Percent)
		}
		licensed = licensed || !strings.Contains(d.name, "/")
	}
	if !licensed {
		return errors.New("its licence is unknown, because its top folder has no licence file")
	}
	for _, data := range m.data {
		if data.licence != "" {
			m.licences = append(m.licences, data.licence)
		}
	}
	slices.Sort(m.licences)
	m.licences = slices.Compact(m.licences)
	return nil
}
