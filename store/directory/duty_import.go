package directory

import (
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// IsInside reports whether a server is neither in the perimeter nor limited to hashed recipients.
func IsInside(s *directoryv1.Server) bool {
	return s != nil && !s.GetPerimeter() && !s.GetHashedRecipients()
}

// MayImport says why an inside server may not import a source without an administrator.
func MayImport(server, name string, s *directoryv1.DirectorySource) error {
	key := (Key{KindDirectorySource, name})
	switch {
	case s.GetPasswordsOnly():
		return fmt.Errorf("%s has passwordsOnly, and imports nothing", key)
	case s.GetPaused():
		return fmt.Errorf("%s is paused", key)
	case len(s.GetServers()) > 0 && !slices.Contains(s.GetServers(), server):
		return fmt.Errorf("%s is not among the servers of %s", server, key)
	}
	return nil
}

// sourceFields are the fields of a recipient that an LDAP directory can fill. A path that ends in a
// dot stands for all fields below it.
var sourceFields = []string{
	editType, editPrimary, "addresses", "displayName", "alias", "exemptFromPolicies", "person.", "restrictions.",
	fieldHomeServer, "mailbox.forwardTo", "mailbox.deliverAndForward", "contact.targetAddress", "contact.mailHost",
	"group.members", "group.owner", "group.reportToOwner",
}

// JudgeImport says why a node may not make the planned changes of a source without an administrator.
// Even with `adopt` it may not, because the member cannot tell whether the LDAP directory really has
// the entry that would take a recipient over.
func JudgeImport(source string, changes []Change) error {
	owned := func(o *Object) bool {
		return o == nil || o.GetRecipient() != nil && o.GetMetadata().GetSource().GetName() == source
	}
	for _, ch := range changes {
		if !owned(ch.Before) || !owned(ch.After) {
			return fmt.Errorf("the import would take over %s, which does not belong to this source", ch.Key())
		}
		if path := foreignField(ch); path != "" {
			return fmt.Errorf("the import would set %s of %s, which no LDAP directory fills", path, ch.Key())
		}
	}
	return nil
}

// foreignField is a field outside sourceFields to which a change gives a new value, or empty.
func foreignField(ch Change) (first string) {
	if ch.After == nil {
		return ""
	}
	var was map[string]string
	if ch.Before != nil {
		was = editable(ch.Before)
	}
	for edit, value := range editable(ch.After) {
		path, _, _ := strings.Cut(edit, "=")
		covers := func(f string) bool { return f == path || strings.HasSuffix(f, ".") && strings.HasPrefix(path, f) }
		if was[edit] == value || slices.ContainsFunc(sourceFields, covers) {
			continue
		}
		if first == "" || path < first {
			first = path
		}
	}
	return first
}
