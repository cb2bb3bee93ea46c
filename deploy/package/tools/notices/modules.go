package main

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// std is the name of Go's own library and runtime, here and in the SBOM.
const std = "std"

// A module is code of others that is linked into a program.
type module struct {
	path, version string
	dir           string            // the folder with its source
	packages      map[string]string // the folders of the linked packages, by import path

	documents []document
	data      []embedded
	licences  []string // SPDX identifiers, sorted
}

// A moduleSet has modules by their paths.
type moduleSet map[string]*module

// ofPrograms returns the modules that Go has recorded in built programs.
func ofPrograms(programs ...string) ([]*module, error) {
	linked := moduleSet{}
	var recorded []string
	goVersion := ""
	for _, program := range programs {
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			return nil, err
		}
		var env []string
		for _, s := range info.Settings {
			if slices.Contains([]string{"GOOS", "GOARCH", "CGO_ENABLED"}, s.Key) {
				env = append(env, s.Key+"="+s.Value)
			}
		}
		// A program names only its modules. The source tells which of their packages are linked.
		if err := linked.add(env, info.Path); err != nil {
			return nil, err
		}
		for _, dep := range info.Deps {
			recorded = append(recorded, dep.Path+" "+dep.Version)
		}
		goVersion = info.GoVersion
	}
	if err := linked.match(recorded); err != nil {
		return nil, err
	}
	linked[std].version = goVersion
	return linked.withLicences()
}

// add adds the modules that these main packages need when they are built with the variables env.
func (set moduleSet) add(env []string, mains ...string) error {
	list := exec.Command("go", append([]string{"list", "-buildvcs=false", "-deps", "-json=ImportPath,Dir,Root,Standard,Module"}, mains...)...)
	list.Env = append(os.Environ(), env...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			ImportPath, Dir, Root string
			Standard              bool
			Module                struct {
				Path, Version, Dir string
				Main               bool
			}
		}
		if err := packages.Decode(&p); err != nil {
			return err
		}
		m := p.Module
		if m.Main {
			continue
		}
		if p.Standard {
			// Go's own licence covers its library. The file in crypto/internal/boring is about code that no static program has.
			m.Path, m.Dir, p.Dir = std, p.Root, p.Root
		}
		if set[m.Path] == nil {
			set[m.Path] = &module{path: m.Path, version: m.Version, dir: m.Dir, packages: map[string]string{}}
		}
		set[m.Path].packages[p.ImportPath] = p.Dir
	}
	return nil
}

// match makes sure that the source still needs the modules of the programs, each given as "PATH VERSION", and no others.
func (set moduleSet) match(recorded []string) error {
	const cure = "the programs were built from other source; build them again"
	for _, name := range recorded {
		path, version, _ := strings.Cut(name, " ")
		if set[path] == nil || set[path].version != version {
			return fmt.Errorf("the source does not need %s: %s", name, cure)
		}
	}
	for path, m := range set {
		if path != std && !slices.Contains(recorded, path+" "+m.version) {
			return fmt.Errorf("the programs lack %s %s: %s", path, m.version, cure)
		}
	}
	return nil
}

// withLicences reads and judges the licences, and returns the modules in the order of their paths.
func (set moduleSet) withLicences() ([]*module, error) {
	// Some distributions pack Go without its licence file. Go's module x/sys has the same text.
	if sys := set["golang.org/x/sys"]; sys != nil {
		if _, err := os.Stat(filepath.Join(set[std].dir, "LICENSE")); err != nil {
			set[std].dir = sys.dir
		}
	}
	var modules []*module
	var faults []error
	for _, path := range slices.Sorted(maps.Keys(set)) {
		m := set[path]
		if err := m.readDocuments(); err != nil {
			return nil, err
		}
		m.data = embeddedIn(m)
		if err := m.judge(); err != nil {
			faults = append(faults, fmt.Errorf("%s %s: %w", m.path, m.version, err))
		}
		modules = append(modules, m)
	}
	if len(faults) > 0 {
		return nil, fmt.Errorf("%w\n%s", errors.Join(faults...), rule())
	}
	return modules, nil
}
