// Package docs embeds the manual, so that the web console can show it without Internet access.
//
// Only the main package imports it. Otherwise each edit of a page would recompile the node and its tests.
package docs

import (
	"embed"
	"io/fs"
)

//go:embed *.md reference/*.md pictures/*.png
var files embed.FS

// Manual returns the pages for administrators, and their pictures.
func Manual() fs.FS { return files }
