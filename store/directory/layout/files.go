package layout

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// NeededFile is a file that the host of a server must have. If several fields name its path, it has the first of them.
type NeededFile struct {
	directory.NamedFile
	// PerHost says that each host has other content under this path, so that a copy would be wrong.
	PerHost bool
	// Holders are the other servers that need the file before the edit, and so should have it.
	Holders []string
}

// Needs are files that one server needs.
type Needs struct {
	Server directory.Server
	Files  []NeededFile
}

// AllNeeds returns every file that a server needs after an edit, which may be empty.
func (l Layout) AllNeeds(e Edit, server string) (Needs, error) {
	before, after, err := l.around(e)
	if err != nil {
		return Needs{}, err
	}
	s, _ := after.Server(server)
	return needsOf(after, s, after.FilesToInstallOn(server), usesIn(before)), nil
}

// NewNeeds returns the files that servers need only after an edit.
func (l Layout) NewNeeds(e Edit) (all []Needs, err error) {
	before, after, err := l.around(e)
	if err != nil {
		return nil, err
	}
	uses := usesIn(before)
	for _, s := range after.Servers() {
		files := slices.DeleteFunc(after.FilesToInstallOn(s.Name), func(f directory.NamedFile) bool { return slices.Contains(uses[f.Path].servers, s.Name) })
		if len(files) > 0 {
			all = append(all, needsOf(after, s, files, uses))
		}
	}
	return all, nil
}

func (l Layout) around(e Edit) (before, after *directory.Configuration, err error) {
	if before, err = l.configuration(); err == nil {
		after, err = l.After(e).configuration()
	}
	return before, after, err
}

// use is what the servers of a configuration do with one path.
type use struct {
	servers []string // Those in the perimeter come last.
	perHost bool
}

func usesIn(c *directory.Configuration) map[string]use {
	uses := map[string]use{}
	for _, exposed := range []bool{false, true} {
		for _, s := range c.Servers() {
			if directory.Exposed(s.Spec) != exposed {
				continue
			}
			for _, f := range c.FilesToInstallOn(s.Name) {
				u := uses[f.Path]
				uses[f.Path] = use{slices.Compact(append(u.servers, s.Name)), u.perHost || identifiesHost(f)}
			}
		}
	}
	return uses
}

func needsOf(c *directory.Configuration, s directory.Server, files []directory.NamedFile, uses map[string]use) Needs {
	n := Needs{Server: s}
	for _, f := range files {
		i := slices.IndexFunc(n.Files, func(other NeededFile) bool { return other.Path == f.Path })
		if i < 0 {
			i = len(n.Files)
			others := slices.DeleteFunc(slices.Clone(uses[f.Path].servers), func(name string) bool { return name == s.Name })
			n.Files = append(n.Files, NeededFile{NamedFile: f, PerHost: uses[f.Path].perHost, Holders: others})
		}
		n.Files[i].PerHost = n.Files[i].PerHost || identifiesHost(f)
	}
	for i, f := range n.Files {
		if sharers := sharersOfACMEKey(c, s.Name, f.Path); len(sharers) > 1 {
			n.Files[i].PerHost = false
			n.Files[i].Holders = slices.DeleteFunc(f.Holders, func(holder string) bool { return !slices.Contains(sharers, holder) })
		}
	}
	return n
}

// sharersOfACMEKey returns the servers of the ACME names that a server orders with the key in a file.
// They all need the same key, because the TLSA records of the name refer to it.
func sharersOfACMEKey(c *directory.Configuration, server, path string) (servers []string) {
	for _, v := range c.VirtualServersOf(server) {
		if v.Spec.GetTls().GetAcme().GetKeyFile() != path {
			continue
		}
		for _, name := range c.ACMENames(v.Spec) {
			servers = append(servers, c.ACMEServers(name)...)
		}
	}
	slices.Sort(servers)
	return slices.Compact(servers)
}

// identifiesHost reports whether clients know a listener's host by a file. A connector's certificate stands for the organisation.
func identifiesHost(f directory.NamedFile) bool {
	last := f.Field[strings.LastIndex(f.Field, ".")+1:]
	isPair := strings.HasPrefix(f.Field, "tls.") && (last == "certificateFile" || last == "keyFile")
	return f.Object.Kind == directory.KindVirtualServer && (isPair || last == "keytabFile")
}
