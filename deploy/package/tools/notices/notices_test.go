package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const isc = `Copyright 2020 Ada

Permission to use, copy, modify, and/or distribute this software for any purpose with or without fee is hereby granted,
provided that the above copyright notice and this permission notice appear in all copies.

THE SOFTWARE IS PROVIDED "AS IS" AND THE AUTHOR DISCLAIMS ALL WARRANTIES WITH REGARD TO THIS SOFTWARE INCLUDING ALL IMPLIED
WARRANTIES OF MERCHANTABILITY AND FITNESS. IN NO EVENT SHALL THE AUTHOR BE LIABLE FOR ANY SPECIAL, DIRECT, INDIRECT, OR
CONSEQUENTIAL DAMAGES OR ANY DAMAGES WHATSOEVER RESULTING FROM LOSS OF USE, DATA OR PROFITS, WHETHER IN AN ACTION OF CONTRACT,
NEGLIGENCE OR OTHER TORTIOUS ACTION, ARISING OUT OF OR IN CONNECTION WITH THE USE OR PERFORMANCE OF THIS SOFTWARE.
`

const gpl = `This program is free software: you can redistribute it and/or modify it under the terms of the GNU General Public License
as published by the Free Software Foundation, either version 3 of the License, or (at your option) any later version.

This program is distributed in the hope that it will be useful, but WITHOUT ANY WARRANTY; without even the implied warranty of
MERCHANTABILITY or FITNESS FOR A PARTICULAR PURPOSE. See the GNU General Public License for more details.
`

const mpl = `This Source Code Form is subject to the terms of the Mozilla Public License, v. 2.0. If a copy of the MPL was not
distributed with this file, You can obtain one at http://mozilla.org/MPL/2.0/.
`

type files = map[string]string

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, folder string, all files) {
	t.Helper()
	for name, text := range all {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o755))
		must(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644))
	}
}

const goMod = "module example.com/app\ngo 1.26\nrequire example.com/lib v1.2.3\nreplace example.com/lib => ./lib\n"

// enterProject changes into a project that links the package a/b of a module with these documents.
// Its package arm is linked only on arm64.
func enterProject(t *testing.T, documents files) {
	t.Chdir(t.TempDir())
	write(t, ".", files{
		"go.mod":                       goMod,
		"cmd/postroad/main.go":         `package main; import (_ "example.com/lib/a/b"; _ "time"; _ "time/tzdata"); func main() {}`,
		"cmd/postroadctl/main.go":      `package main; func main() {}`,
		"cmd/postroadctl/arm_arm64.go": `package main; import _ "example.com/lib/arm"`,
		"lib/go.mod":                   "module example.com/lib\n",
		"lib/a/b/license.go":           "package b",
		"lib/arm/arm.go":               "package arm",
	})
	write(t, "lib", documents)
}

func build(t *testing.T) string {
	t.Helper()
	if out, err := exec.Command("go", "build", "-buildvcs=false", "./cmd/postroad").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return "postroad"
}

func has(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
}

func TestCheckRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		documents files
		want      string
	}{
		"no licence":          {files{"NOTICE": "By Ada."}, "no licence file"},
		"only in a subfolder": {files{"a/LICENSE": isc}, "no licence file"},
		"own words":           {files{"LICENSE": "Ask Ada first."}, "LICENSE has an unknown licence"},
		"only a link":         {files{"LICENSE": "https://www.apache.org/licenses/LICENSE-2.0"}, "LICENSE has an unknown licence"},
		"added terms":         {files{"LICENSE": isc + strings.Repeat("No company may sell it or run it for others. ", 5)}, "LICENSE has an unknown licence"},
		"GPL":                 {files{"COPYING": gpl}, "COPYING has the licence GPL-3.0"},
		"GPL after another":   {files{"LICENSE": isc + "\n" + gpl}, "LICENSE has the licence GPL-3.0"},
		"GPL in a subfolder":  {files{"LICENSE": isc, "a/LICENSE.md": gpl}, "a/LICENSE.md has the licence GPL-3.0"},
		"GPL on arm64":        {files{"LICENSE": isc, "arm/LICENSE": gpl}, "arm/LICENSE has the licence GPL-3.0"},
	} {
		t.Run(name, func(t *testing.T) {
			enterProject(t, c.documents)
			err := run([]string{"check", "amd64", "arm64"})
			if err == nil {
				t.Fatal("the check passed")
			}
			has(t, err.Error(), "example.com/lib v1.2.3: ", c.want, "only these licences: Apache-2.0", "go mod why")
		})
	}
}

func TestNoticesHaveTheDocumentsOfLinkedPackages(t *testing.T) {
	enterProject(t, files{
		"LICENSE": isc, "NOTICE.txt": "By Ada.", "PATENTS": "A grant.", "licenses/other.txt": isc, "a/LICENSE": mpl,
		"unlinked/LICENSE": gpl,
	})
	modules, err := ofPrograms(build(t))
	must(t, err)
	text := notices(modules)
	has(t, text,
		"All licences: Apache-2.0 AND BSD-3-Clause AND ISC AND MPL-2.0\n",
		"Module: example.com/lib v1.2.3\nLicences: ISC AND MPL-2.0\nSource: https://example.com/lib,",
		isc, mpl, "By Ada.", "A grant.", "licenses/other.txt", "Module: std go1.", "The Go Authors", "Time Zone Database")
	if strings.Contains(text, "unlinked") || strings.Contains(text, "package b") {
		t.Errorf("the notices have files that do not belong there:\n%s", text)
	}
}

func TestProgramsOfOtherSourceAreRefused(t *testing.T) {
	enterProject(t, files{"LICENSE": isc})
	program := build(t)
	write(t, ".", files{"go.mod": strings.Replace(goMod, "v1.2.3", "v1.2.4", 1)})
	if _, err := ofPrograms(program); err == nil || !strings.Contains(err.Error(), "build them again") {
		t.Errorf("got %v", err)
	}
}

func TestSBOM(t *testing.T) {
	const fromTool = `{"bomFormat": "CycloneDX", "specVersion": "1.6",
		"metadata": {"component": {"name": "app"}, "tools": [{"name": "tool", "hashes": [{"alg": "MD5", "content": "c0ffee"}]}]},
		"components": [{"name": "lib", "version": "v1"}, {"name": "std", "version": "go1"}]}`
	modules := []*module{
		{path: "lib", version: "v1", licences: []string{"ISC", "MIT"}},
		{path: "std", version: "go1", licences: []string{"BSD-3-Clause"}},
	}
	var out strings.Builder
	must(t, completeSBOM(&out, strings.NewReader(fromTool), modules))
	has(t, out.String(), `"id": "Apache-2.0"`, `"expression": "ISC AND MIT"`, `"id": "BSD-3-Clause"`, `"name": "tool"`)
	if strings.Contains(out.String(), "c0ffee") {
		t.Error("the SBOM has the hash of the tool")
	}
	for _, other := range []string{"", "{}", strings.Replace(fromTool, "v1", "v2", 1), strings.Replace(fromTool, `{"name": "lib", "version": "v1"},`, "", 1)} {
		if completeSBOM(&out, strings.NewReader(other), modules) == nil {
			t.Errorf("accepted: %s", other)
		}
	}
}
