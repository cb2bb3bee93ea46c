package setup

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/internal/container"
)

// chooseLayout finds the folders of a container. A new one keeps everything in the data folder, unless
// it was given a new volume for /etc/postroad. That folder is then free for the user's own files.
func (h *Host) chooseLayout(mounts container.Mounts) container.Layout {
	one, packaged := container.OneVolume(), container.Packaged()
	etc := h.root + packaged.Etc
	newVolume := mounts.Has(packaged.Etc) && vacant(etc) && unix.Access(etc, unix.W_OK) == nil
	if !Made(h.root+one.Etc) && (Made(etc) || newVolume) {
		return packaged
	}
	if vacant(h.root+one.Etcd) && mounts.Has(packaged.Etcd) {
		one.Etcd = packaged.Etcd
	}
	return one
}

// given returns the path at which a user mounts a file into a container.
func (h *Host) given(name string) string {
	return filepath.Join(h.root, container.Packaged().Etc, name)
}

// mountedFile returns the organisation file that a user has mounted, or "". The one that init has written does not count.
func (h *Host) mountedFile(mounts container.Mounts) string {
	path := h.given(organizationFile)
	if path != h.etc(organizationFile) && exists(path) || mounts.Has(path) {
		return path
	}
	return ""
}
