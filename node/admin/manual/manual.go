// Package manual renders the manual for the web console, and links the names of its pages in other texts.
// It caches nothing, so an unread manual takes no memory.
package manual

import "io/fs"

const (
	// Root is the address under which the console serves the manual's files.
	Root = "/manual/"
	// Contents is the page that lists the others.
	Contents = "README.md"
)

// Manual holds Markdown pages and their pictures. The zero value has none.
type Manual struct{ Files fs.FS }

// Has reports whether a page or a picture exists.
func (m Manual) Has(name string) bool {
	if m.Files == nil {
		return false
	}
	info, err := fs.Stat(m.Files, name)
	return err == nil && !info.IsDir()
}

// CheckAddress returns the address of the section that explains one of doctor's checks.
func CheckAddress(code string) string { return address("reference/doctor.md", anchorOf(code)) }

func address(name, anchor string) string {
	if anchor == "" {
		return Root + name
	}
	return Root + name + "#" + anchor
}
