package container

import (
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// In Kubernetes, the steward tells the node of its pod about itself by two files beside node.yaml.
const (
	// TroublesFile holds a JSON list of [Trouble].
	TroublesFile = "steward.json"
	// lockFile is locked while the steward runs. The kernel unlocks it however the steward ends.
	lockFile = "steward.lock"
)

// Trouble is something that a steward cannot do, or a loss that it has found.
type Trouble struct {
	Text string `json:"text"`
	Cure string `json:"cure"`
	// Past says that the text tells of an event, and that the steward fails at nothing. Doctor then only warns.
	Past bool `json:"past,omitempty"`
}

// Stewarded reports whether this process runs in a pod of the Helm chart.
func Stewarded() bool {
	_, err := os.Stat(filepath.Join(Packaged().Etc, lockFile))
	return Inside() && err == nil
}

// MarkSteward makes [StewardRuns] true for a folder, until the process ends or calls release.
func MarkSteward(folder string) (release func() error, err error) {
	f, err := os.OpenFile(filepath.Join(folder, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	// A reader has the lock only for a moment. One that keeps it harms only itself, and must not hold the steward up.
	for range 100 {
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	return f.Close, nil
}

// StewardRuns reports whether a steward looks after the node whose files are in a folder.
func StewardRuns(folder string) bool {
	f, err := os.Open(filepath.Join(folder, lockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) == syscall.EWOULDBLOCK
}

// ReadTroubles returns the steward's list in a folder.
func ReadTroubles(folder string) (all []Trouble, err error) {
	text, err := os.ReadFile(filepath.Join(folder, TroublesFile))
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	return all, err
}
