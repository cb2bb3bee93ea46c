//go:build integration

package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestPowerCutKeepsOnlyWhatWasSynced(t *testing.T) {
	disk := NewDisk(t, 64<<20)
	synced := filepath.Join(disk.Dir, "synced")
	cached := filepath.Join(disk.Dir, "cached")
	for range 2 {
		WriteFile(t, synced, "safe")
		disk.Sync()
		WriteFile(t, cached, "lost")
		process := Start(t, exec.Command("sleep", "600"))

		disk.CutPower(process.PID)

		if code := process.ExitCode(); code != -1 {
			t.Errorf("the process has ended with %d, want a signal", code)
		}
		if text := ReadFile(t, synced); text != "safe" {
			t.Errorf("the synced file has %q", text)
		}
		if text, _ := os.ReadFile(cached); len(text) > 0 {
			t.Errorf("the file without a sync has %q", text)
		}
		disk.Erase()
		if _, err := os.Stat(synced); err == nil {
			t.Error("an erased disk still has its file")
		}
	}
}
