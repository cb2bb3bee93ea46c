package directory

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// CheckOffline judges the objects of files as apply would, without the stored configuration. It
// assumes that the cluster has what an [Export] lacks: passwords and imported recipients. Objects
// without an Organization among them are part of a configuration, and may refer to the rest.
func CheckOffline(objs []*Object) (problems, warnings []Problem) {
	if slices.ContainsFunc(objs, func(o *Object) bool { return o.GetOrganization() != nil }) { // otherwise there may be more routing groups
		objs = PlaceConnectors(objs, nil, nil)
	}
	all := make([]*Object, len(objs))
	var changes []Change
	for i, o := range objs {
		all[i] = proto.CloneOf(o)
		completeRelay(all[i].GetVirtualServer())
		changes = append(changes, changeOf(nil, all[i]))
	}
	c := check(Addressed(all), true)
	c.exposure(changes)
	for _, o := range objs {
		c.at = KeyOf(o)
		if HasPassword(o) || HasSecrets(o) {
			c.warnf("", "holds a secret, so do not commit this file; once it is applied, take the secret out, and the stored one is kept")
		}
		if err := CheckSecretFile(o); err != nil {
			field, _ := SecretFile(o)
			c.failf(field, "%v", err)
		}
		if key := o.GetDkimKey().GetPrivateKey(); key != "" {
			if _, _, err := KeyPair(key); err != nil {
				c.failf("privateKey", "%v", err)
			}
		}
	}
	warnings = Summarize(sortProblems(slices.Concat(c.warnings, Strays(objs), WeakPasswords(objs))))
	return c.sorted(), sortProblems(append(warnings, c.findings()...))
}

// partial reports whether the checked files are only a part of a configuration.
func (c *checker) partial() bool { return c.offline && len(c.byKind[KindOrganization]) == 0 }

// mayBeStored warns of a reference that leads out of the checked files, if the cluster may have
// the object.
func (c *checker) mayBeStored(field, kind, name string) bool {
	switch {
	case c.offline && kind == KindRecipient: // without the name, so that thousands make one warning
		c.warnf(field, "names a recipient that is not in these files, which is right if the recipient is imported; `postroadctl diff` checks that")
	case c.partial():
		c.warnf(field, "%s/%s is not in these files, so the cluster must have it; `postroadctl diff` checks that", kind, name)
	default:
		return false
	}
	return true
}
