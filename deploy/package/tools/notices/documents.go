package main

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A document is a file of a module that must go with its code, such as LICENSE, NOTICE or PATENTS.
type document struct {
	name string // the path in the module
	text string
}

var (
	licenceName = regexp.MustCompile(`(?i)(^|/)((\w+-)?(un)?licen[sc]e|copying)([-._][^/]*)?$|(^|/)licen[sc]es/[^/]+$`)
	noticeName  = regexp.MustCompile(`(?i)(^|/)(notices?|patents|copyright|authors|third.?party)([-._][^/]*)?$`)
	sourceName  = regexp.MustCompile(`\.(go|s|c|h|sh|py|proto|json|ya?ml)$`)
)

// readDocuments reads the documents in the folder of each linked package and in the folders above it.
// Those in other folders are about code that is not linked.
func (m *module) readDocuments() error {
	folders := map[string]bool{".": true}
	for _, dir := range m.packages {
		below, inside := strings.CutPrefix(dir, m.dir+string(filepath.Separator))
		for folder := filepath.ToSlash(below); inside && folder != "."; folder = path.Dir(folder) {
			folders[folder] = true
		}
	}
	source := os.DirFS(m.dir)
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		err := fs.WalkDir(source, folder, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil || name == folder:
				return err
			case entry.IsDir() && !strings.EqualFold(entry.Name(), "licenses"):
				return fs.SkipDir
			case entry.IsDir() || !isDocument(name):
				return nil
			}
			text, err := fs.ReadFile(source, name)
			m.documents = append(m.documents, document{name, string(text)})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func isDocument(name string) bool {
	return (licenceName.MatchString(name) || noticeName.MatchString(name)) && !sourceName.MatchString(name)
}
