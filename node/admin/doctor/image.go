package doctor

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/container"
)

// These sentences are shared by the cures for Postroad's image, which has the two programs and nothing else.
const (
	addToMountedFile = "Add the object to the mounted file, or give it to `postroadctl apply -f -` on standard input."

	mountReadable = "The container runs as user 6910. Outside it, give the mounted file the group 6910 and the mode 0640, or set fsGroup: 6910 in Kubernetes."
	mountWritable = "Mount a volume at that path, not read-only, and give it to user 6910 from outside the container, or set fsGroup: 6910 in Kubernetes."
	inItsLog      = "The container's log says why (`docker logs` or `kubectl logs`)."
	memberData    = "stop its container, move the folder member out of the data of etcd in its volume, and start the container again"
)

// placed returns the findings about the cluster with the cures for the place of the asked node. Another host of a
// container probably runs the image too, but a silent one cannot say so, and so its cure keeps the commands for the package.
func (c ClusterFacts) placed(found []Finding) []Finding {
	placed := At(c.At, found)
	if alone := len(c.Nodes)+len(c.Silent) <= 1 && len(c.Members) <= 1; alone || c.At.Kind != container.Image {
		return placed
	}
	for i, f := range found {
		own := slices.Equal(f.Nodes, []string{c.Asked}) || f.Code == PathMTU // ping runs on the asked host
		if dropped := f.Paste != "" && placed[i].Paste == ""; dropped && !own {
			placed[i].Cure += " If that host has the package instead, run `" + strings.Join(strings.Split(f.Paste, "\n"), "`, then `") + "` there."
		}
	}
	return placed
}
