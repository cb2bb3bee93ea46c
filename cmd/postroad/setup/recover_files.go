package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/authority/recovery"
)

// restorableFiles returns the paths that writeNamedFiles would create.
func (r *rescue) restorableFiles() (paths []string) {
	for _, file := range r.filesInBackup(r.server, recovery.FileKept) {
		if r.isInEtc(file) && !exists(r.root+file) {
			paths = append(paths, file)
		}
	}
	return paths
}

func (r *rescue) filesInBackup(server string, state recovery.FileState) (paths []string) {
	for _, f := range r.backup.FilesOf(server) {
		if f.State == state {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

func (r *rescue) isInEtc(file string) bool { return strings.HasPrefix(file, r.paths().Etc+"/") }

// writeNamedFiles restores the secret files and the certificates that the configuration names for this host's server.
func (r *rescue) writeNamedFiles() error {
	// In a container, a folder with other files than setup.json would be taken for the user's own.
	if r.inImage && !Made(r.etc()) {
		if err := r.writeProgress(r.progress); err != nil {
			return err
		}
	}
	to := r.sharedOwner()
	files, err := r.backup.WriteFiles(r.server, recovery.ConfigFolder{Path: r.paths().Etc, Root: r.root, UID: to.uid, GID: to.gid})
	for _, f := range files {
		switch f.Outcome {
		case recovery.Written:
			r.say("Restored %s.", f.Path)
		case recovery.Differs:
			r.say("Kept %s, which differs from the copy in the backup.", f.Path)
		case recovery.Blocked:
			r.say("Did not restore %s, because a symbolic link or another kind of file is in the way.", f.Path)
		}
	}
	if err != nil {
		return fmt.Errorf("not all files could be restored: %w", err)
	}
	return nil
}

// missingFiles has the advice on the files that this host's node needs and the host still lacks.
func (r *rescue) missingFiles() (advice []string) {
	inBackup := r.filesInBackup(r.server, recovery.FileKept)
	var done []string
	if !exists(r.etc("node.crt")) { // join has yet to make the host's own files
		for _, name := range []string{"ca.crt", "node.crt", "node.key", "etcd.crt", "etcd.key"} {
			done = append(done, path.Join(r.paths().Etc, name))
		}
	}
	for _, f := range r.config.FilesNeededBy(r.server) {
		file := path.Clean(f.Path)
		if _, err := os.Stat(r.root + file); !errors.Is(err, fs.ErrNotExist) || slices.Contains(done, file) {
			continue
		}
		done = append(done, file)
		cause := "The backup does not have it, so install it yourself."
		switch {
		case !slices.Contains(inBackup, file):
		case r.isInEtc(file):
			cause = "It could not be restored. Remove the cause, and run this command again."
		default:
			cause = fmt.Sprintf("The backup has it, but this host restores files only into %s. "+
				"Install it yourself, or recover on the same kind of host as the lost one.", r.paths().Etc)
		}
		advice = append(advice, fmt.Sprintf("%s is missing (%s of %s). %s", recovery.Printable(file), f.Field, f.Object, cause))
	}
	return advice
}

// filesOfLostHosts says how the hosts that replace the lost ones get their files.
func (r *rescue) filesOfLostHosts() []string {
	withFiles := slices.DeleteFunc(r.gone(), func(server string) bool { return len(r.filesInBackup(server, recovery.FileKept)) == 0 })
	if len(withFiles) == 0 {
		return nil
	}
	advice := fmt.Sprintf("The backup has secret files of %s. Before a new host joins, restore them there with 'postroad recover --backup FILE'.\n"+
		"  If an intruder has had the lost host, install new secrets instead.", strings.Join(withFiles, ", "))
	inPerimeter := slices.DeleteFunc(withFiles, func(name string) bool {
		s, _ := r.config.Server(name)
		return !exposed(s)
	})
	if len(inPerimeter) > 0 {
		advice += fmt.Sprintf("\n  For %s in the perimeter, do that before the Internet can reach the host, because the recovery key opens everything.",
			strings.Join(inPerimeter, ", "))
	}
	return []string{advice}
}
