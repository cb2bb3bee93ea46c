package steward

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/secondcopy"
	"github.com/postroad/postroad/store/safefile"
)

const (
	// departuresFile has volume.Departures. The node's container keeps a copy in its data folder.
	departuresFile = "departures"
	lookAtSteward  = 200 * time.Millisecond
)

// RunNode calls run in the node's container, once the steward has written the node's files. The context of run
// outlasts ctx for as long as the steward runs, because the node must hand its mail over before it stops.
func RunNode(ctx context.Context, run func(ctx context.Context, config string) error) error {
	for _, err := os.Stat(nodeConfigFile); err != nil; _, err = os.Stat(nodeConfigFile) {
		if !pace.Sleep(ctx, lookAtSteward) {
			return nil
		}
	}
	if err := forgetLastStay(nodeFolder, container.Data); err != nil {
		return err
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		for container.StewardRuns(nodeFolder) && pace.Sleep(running, lookAtSteward) {
		}
		stop()
	})()
	return run(running, nodeConfigFile)
}

// forgetLastStay deletes what has gone stale since the pod left the organisation: its copy of the configuration,
// the second copies that it kept for others, and its link state, by which it would report long delivered mail of
// others as lost. Its tracking log and its failed mail stay.
func forgetLastStay(files, data string) error {
	now, err := os.ReadFile(filepath.Join(files, departuresFile))
	if err != nil {
		return err
	}
	copied := filepath.Join(data, departuresFile)
	last, err := os.ReadFile(copied)
	switch {
	case os.IsNotExist(err):
		err = nil
	case err != nil || bytes.Equal(now, last):
		return err
	default:
		for _, stale := range []string{"catalog", "linkstate", filepath.Join("spool", secondcopy.CopySpoolName)} {
			err = errors.Join(err, os.RemoveAll(filepath.Join(data, stale)))
		}
	}
	if err != nil {
		return err
	}
	return safefile.Write(copied, now, 0o600)
}
