package doctor

import (
	"strings"

	"github.com/postroad/postroad/internal/container"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// PatchedObject returns the object that the command of a finding changes, if that is `postroadctl patch`.
// The finding may come from another node, so only its command tells.
func PatchedObject(f *doctorv1.Finding) (key directory.Key, ok bool) {
	key.Kind, key.Name, _ = strings.Cut(f.GetObject(), "/")
	return key, strings.HasPrefix(f.GetPaste(), directory.PatchCommand(key)+" ")
}

// InMountedFile replaces the command for a [PatchedObject] that only its mounted file or the chart can change.
func InMountedFile(at Place, f *doctorv1.Finding, file string) {
	key, _ := PatchedObject(f)
	changes := strings.TrimPrefix(f.GetPaste(), directory.PatchCommand(key)+" ")
	if strings.HasSuffix(changes, "=") {
		changes += " (remove the field)"
	}
	where := " comes from the mounted file " + file + ", so make this change in its spec there: "
	if at.Kind == container.Pod {
		where = " comes from the chart. Copy it into objects in the values of the chart unless it is there, and run `helm upgrade` with this change in its spec: "
	}
	f.Cure = asSentence(f.GetCure()) + " " + key.String() + where + changes
	f.Paste = ""
}
