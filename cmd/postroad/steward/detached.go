package steward

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// compareValues returns a digest of each object of the values, and the objects whose values are those of the last apply.
// It ignores the stored objects, so that a patch cannot look like a changed value.
func (s *steward) compareValues(ctx context.Context) (digests []string, unchanged map[directory.Key]bool, err error) {
	objs, err := s.values.objects(ctx, s.release, s.charter.organization)
	unchanged = map[directory.Key]bool{}
	for _, o := range objs {
		encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(o) // it has come from YAML
		sum := sha256.Sum256(encoded)
		digest := base64.RawStdEncoding.EncodeToString(sum[:6])
		digests = append(digests, digest)
		_, known := slices.BinarySearch(s.charter.Objects, digest)
		// Another version has other defaults, or has recorded no digests. A secret can change without the ConfigMap.
		sameValues := s.charter.Applied == s.values.digest && !directory.HasPassword(o) && !directory.HasSecrets(o)
		unchanged[directory.KeyOf(o)] = known || sameValues
	}
	slices.Sort(digests)
	return digests, unchanged, err
}

// withoutPatched leaves out the objects that `postroadctl patch --detach` has changed, while their values are unchanged.
// Otherwise the next start of any pod would undo the patch.
func withoutPatched(ctx context.Context, d *etcd.Directory, objs []*directoryv1.Object, unchanged map[directory.Key]bool,
) (rest []*directoryv1.Object, warnings []directory.Problem, err error) {
	detached, err := readDetached(ctx, d, unchanged)
	if err != nil {
		return nil, nil, errors.Join(directory.ErrUnavailable, err)
	}
	for _, o := range objs {
		stored := detached[directory.KeyOf(o)]
		if stored == nil || proto.Equal(&directoryv1.Object{Spec: stored.GetSpec()}, &directoryv1.Object{Spec: o.GetSpec()}) {
			rest = append(rest, o)
			continue
		}
		warnings = append(warnings, directory.NewProblem(directory.KeyOf(o), "",
			"was detached, and keeps its patches until the values change this object; copy the patches into the values"))
	}
	return rest, warnings, nil
}

// readDetached returns those of the chosen objects that are stored without a label.
func readDetached(ctx context.Context, d *etcd.Directory, chosen map[directory.Key]bool) (map[directory.Key]*directoryv1.Object, error) {
	kinds := map[string]bool{}
	for key := range chosen {
		kinds[key.Kind] = true
	}
	detached := map[directory.Key]*directoryv1.Object{}
	for kind := range kinds {
		if _, err := d.Read(ctx, kind, 0, func(page []*directoryv1.Object, _ int64) error {
			for _, o := range page {
				if key := directory.KeyOf(o); chosen[key] && o.GetMetadata().GetLabel() == "" {
					detached[key] = o
				}
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return detached, nil
}
