package container

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// UnappliedFile is how `postroad init --foreground` tells the node what it could not apply. The file
// lies beside node.yaml, and holds a JSON list of [Unapplied].
const UnappliedFile = "unapplied.json"

// Unapplied is a file or a flag that the running configuration does not follow.
type Unapplied struct {
	Source string `json:"source"`
	Reason string `json:"reason"`
	Cure   string `json:"cure"`
}

// ReadUnapplied returns the list in a folder, which is empty if there is none.
func ReadUnapplied(folder string) (all []Unapplied, err error) {
	text, err := os.ReadFile(filepath.Join(folder, UnappliedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	return all, err
}
