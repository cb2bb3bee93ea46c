package examine

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/store/directory"
)

// growingFolders lists the folders that have no limit, or a limit that can exceed their disk.
func (w *world) growingFolders() []string {
	folders := append(w.Stages.Reports.BadmailFolders(), w.Stages.MaildirRoot())
	for _, name := range []string{"filtered", pickup.Folder, pickup.Replay, "spool/quarantine", "maildir", "tracking", "protocol"} {
		folders = append(folders, filepath.Join(w.Host.Data, name))
	}
	for _, v := range w.conf.VirtualServersOf(w.self.Name) {
		folders = append(folders, v.Spec.GetProtocolLog().GetDirectory())
	}
	for _, e := range w.exits() {
		folders = append(folders, e.Hop.Options.Directory)
	}
	return slices.DeleteFunc(folders, func(path string) bool { return path == "" })
}

func (w *world) growth(ctx context.Context) (found []doctor.Finding) {
	ctx, cancel := context.WithTimeout(ctx, doctor.LongestLimit*3/4) // a partial count may already be enough to warn
	defer cancel()
	disks := map[uint64][]string{}
	for _, path := range w.growingFolders() {
		resolved, err := filepath.EvalSymlinks(path)
		if err != nil {
			continue // the node cannot write there either, or has not done so yet
		}
		if device := deviceOf(resolved); !slices.Contains(disks[device], resolved) {
			disks[device] = append(disks[device], resolved)
		}
	}
	for _, device := range slices.Sorted(maps.Keys(disks)) {
		var disk syscall.Statfs_t
		if err := syscall.Statfs(disks[device][0], &disk); err != nil {
			found = append(found, unmeasured(disks[device][0], err))
			continue
		}
		block := int64(disk.Bsize)
		space := doctor.Capacity{Total: int64(disk.Blocks-disk.Bfree+disk.Bavail) * block, Free: int64(disk.Bavail) * block}
		inodes := doctor.Capacity{Inodes: true, Total: int64(disk.Files), Free: int64(disk.Ffree)}
		if device == deviceOf(w.Host.Data) {
			space.Reserve = w.Stages.DiskReserve()
			inodes.Reserve = inodes.Total / 100 * int64(directory.Pressure(w.self.Spec.GetBackPressure()).GetInodesHigh())
		}
		found = append(found, judgeDisk(ctx, disks[device], space, inodes)...)
	}
	return found
}

// judgeDisk reads no folder while the disk has plenty of room.
func judgeDisk(ctx context.Context, folders []string, space, inodes doctor.Capacity) (unknown []doctor.Finding) {
	if !space.Low() && !inodes.Low() {
		return nil
	}
	var bytes, files []doctor.FolderUse
	for _, path := range folders {
		size := folderSize{device: deviceOf(path), apart: folders}
		if err := size.add(ctx, path); err != nil && unknown == nil {
			unknown = append(unknown, unmeasured(path, err))
		}
		bytes = append(bytes, doctor.FolderUse{Path: path, Used: size.bytes})
		files = append(files, doctor.FolderUse{Path: path, Used: size.files})
	}
	if found := append(space.Judge(bytes), inodes.Judge(files)...); len(found) > 0 {
		return found[:1]
	}
	return unknown
}

func unmeasured(path string, err error) doctor.Finding {
	if errors.Is(err, context.DeadlineExceeded) { // the largest folders must not be the ones that raise no alert
		return doctor.TooManyFiles(path)
	}
	return doctor.Undecided(doctor.FolderFillsDisk, "The folder "+path+" cannot be measured: "+err.Error()+".")
}

// deviceOf returns 0 if the path cannot be read.
func deviceOf(path string) uint64 {
	var st syscall.Stat_t
	_ = syscall.Stat(path, &st)
	return uint64(st.Dev)
}

// folderSize counts as `du -x` does.
type folderSize struct {
	device       uint64
	apart        []string // folders that are counted separately
	bytes, files int64
}

// add counts all that it can read, and returns the first error. It reads in batches, because a folder may have millions of files.
func (s *folderSize) add(ctx context.Context, folder string) (first error) {
	f, err := os.OpenFile(folder, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	for ctx.Err() == nil {
		files, err := f.Readdir(256)
		for _, file := range files {
			st := file.Sys().(*syscall.Stat_t)
			path := filepath.Join(folder, file.Name())
			if !file.IsDir() {
				s.bytes += st.Blocks * 512
				s.files++
			} else if uint64(st.Dev) == s.device && file.Name() != "lost+found" && !slices.Contains(s.apart, path) {
				first = cmp.Or(first, s.add(ctx, path))
			}
		}
		if err == io.EOF {
			return first
		} else if err != nil {
			return cmp.Or(first, err)
		}
	}
	return ctx.Err()
}
