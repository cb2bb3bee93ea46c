// Package container knows what differs in Postroad's image: where a host keeps its files, and which
// of them outlive the container.
package container

import (
	"os"
	"path/filepath"
)

const (
	// Variable is set by the image.
	Variable = "POSTROAD_CONTAINER"
	// OwnNameVariable gives the services the name of their host, which may not resolve in a container.
	OwnNameVariable = "POSTROAD_OWN_NAME"
)

// Inside reports whether this process runs in the image.
func Inside() bool { return os.Getenv(Variable) != "" }

// Data is the node's data folder in every layout.
const Data = "/var/lib/postroad"

// SetupFile marks the folder that `postroad init` or `postroad join` has filled.
const SetupFile = "setup.json"

// Layout says where a host keeps its other files.
type Layout struct {
	// Etc holds the certificates and node.yaml, and Etcd the data of the member of etcd.
	Etc, Etcd, Socket string
}

// Packaged is the layout of the package, and of a container with a volume for each folder.
func Packaged() Layout {
	return Layout{Etc: "/etc/postroad", Etcd: "/var/lib/postroad-etcd", Socket: "/run/postroad/admin.sock"}
}

// OneVolume is the layout of a container that writes only to the data folder.
func OneVolume() Layout {
	return Layout{Etc: Data + "/etc", Etcd: Data + "/etcd", Socket: Data + "/admin.sock"}
}

// Current returns the layout in which this host was set up.
func Current() Layout {
	if Inside() {
		if _, err := os.Stat(filepath.Join(OneVolume().Etc, SetupFile)); err == nil {
			return OneVolume()
		}
	}
	return Packaged()
}
