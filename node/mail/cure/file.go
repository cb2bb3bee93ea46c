package cure

import "github.com/postroad/postroad/internal/container"

// The owner and the mode that docs/security.md gives a secret file, on a host and in a container.
const (
	HostAccess  = "the owner root:postroad and the mode 640"
	imageAccess = "the group 6910 and the mode 640"
)

const mountSecret = "put the file into a Secret that is listed in secrets in the values of the chart, and name it as " + podSecrets + "NAME/KEY"

// InstallFile returns the steps for a file that the configuration names and a node lacks.
func InstallFile(at container.Place) string {
	switch at.Kind {
	case container.Pod:
		return mountSecret
	case container.Image:
		return "mount the file at that path with " + imageAccess + ", or correct the path"
	}
	return "install the file on this host with " + HostAccess + ", or correct the path"
}

// LetRead returns the steps for a file that a node may not open.
func LetRead(at container.Place) string {
	switch at.Kind {
	case container.Pod:
		return mountSecret
	case container.Image:
		return "outside the container, give the mounted file " + imageAccess + ", or set fsGroup: 6910 in Kubernetes"
	}
	return "give the file " + HostAccess + ", and let that group enter its folders"
}
