package directory

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// NamedFile is a file that a field of an object names.
type NamedFile struct {
	Object Key
	// Field is written like "tls.certificates[0].keyFile".
	Field string
	// Path may be relative to the folder in which a node was started.
	Path string
}

// FilesOf returns the files that an object names, whether or not a server needs them.
func FilesOf(o *Object) []NamedFile {
	if KindOf(o) == "" {
		return nil
	}
	return filesIn(KeyOf(o), "", specOf(o))
}

// filesIn goes by the names of fields, so that a new kind of file is never forgotten.
func filesIn(object Key, block string, m protoreflect.Message) (files []NamedFile) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if fd.Message() == nil && !namesFile(fd) || fd.IsMap() || !m.Has(fd) {
			continue
		}
		add := func(field string, v protoreflect.Value) {
			if fd.Message() != nil {
				files = append(files, filesIn(object, field, v.Message())...)
			} else {
				files = append(files, NamedFile{object, field, v.String()})
			}
		}
		field := FieldPath(block, fd.JSONName())
		if !fd.IsList() {
			add(field, m.Get(fd))
			continue
		}
		for j, list := 0, m.Get(fd).List(); j < list.Len(); j++ {
			add(item(field, j), list.Get(j))
		}
	}
	return files
}

func namesFile(fd protoreflect.FieldDescriptor) bool {
	return fd.Kind() == protoreflect.StringKind && strings.HasSuffix(strings.TrimSuffix(fd.JSONName(), "s"), "File")
}

// FilesNeededBy returns the files that the node of a server reads. A drain changes nothing, because it is meant to end.
// The list lacks the files of [SecretFile], which no node opens, and those that only a member of etcd reads.
func (c *Configuration) FilesNeededBy(server string) []NamedFile {
	return c.filesOfServer(server, false)
}

// FilesToInstallOn adds the credentials for smart hosts through which the server sends nothing at present, because doctor checks them.
func (c *Configuration) FilesToInstallOn(server string) []NamedFile {
	files := c.FilesNeededBy(server)
	for _, v := range c.VirtualServersWithSmartHost(server) {
		for _, f := range filesIn(Key{KindVirtualServer, v.Name}, "outbound.credentials", v.Spec.GetOutbound().GetCredentials().ProtoReflect()) {
			if !slices.Contains(files, f) {
				files = append(files, f)
			}
		}
	}
	return files
}

// VirtualServersWithSmartHost returns the virtual servers of a server whose outbound credentials its host should have.
// A host in the DMZ should have only those that it uses.
func (c *Configuration) VirtualServersWithSmartHost(server string) []VirtualServer {
	self, _ := c.Server(server)
	return slices.DeleteFunc(slices.Clone(c.VirtualServersOf(server)), func(v VirtualServer) bool {
		return v.Spec.GetSmartHost() == "" || Exposed(self.Spec) && !c.usesField(v, "outbound.credentials.")
	})
}

// FilesNamedFor adds to [Configuration.FilesNeededBy] the files that the server reads only after a failover, or once an object is enabled again.
// Backups hold those too, because their owner has no reason to think that they are gone.
func (c *Configuration) FilesNamedFor(server string) []NamedFile {
	return c.filesOfServer(server, true)
}

func (c *Configuration) filesOfServer(server string, idleToo bool) (files []NamedFile) {
	self, known := c.Server(server)
	if !known {
		return nil
	}
	for _, v := range c.VirtualServersOf(server) {
		named := filesIn(Key{KindVirtualServer, v.Name}, "", v.Spec.ProtoReflect())
		files = append(files, slices.DeleteFunc(named, func(f NamedFile) bool { return !idleToo && !c.usesField(v, f.Field) })...)
	}
	add := func(kind, name string, spec protoreflect.ProtoMessage, inUse bool) {
		if inUse || idleToo {
			files = append(files, filesIn(Key{kind, name}, "", spec.ProtoReflect())...)
		}
	}
	for _, e := range c.SMTPConnectors() {
		if isBridgehead(self, e) {
			add(KindSMTPConnector, e.Name, e.Spec, !e.Spec.GetDisabled())
		}
	}
	for _, s := range c.DirectorySources() {
		checksPasswords := slices.ContainsFunc(c.VirtualServersOf(server), func(v VirtualServer) bool {
			return (runs(v) || idleToo) && v.Spec.GetAuthentication().GetLdap().GetSource() == s.Name
		})
		inUse := checksPasswords || c.ImportsFrom(server, s.Spec) // A paused source is still read for a preview.
		if inUse || c.mayImport(server, s.Spec) {
			add(KindDirectorySource, s.Name, s.Spec, inUse)
		}
	}
	for _, ch := range c.ChannelsOf(server) {
		add(KindChannel, ch.Name, ch.Spec, !c.isLastResort(self, ch))
	}
	for _, w := range c.Webhooks() {
		add(KindWebhook, w.Name, w.Spec, true)
	}
	if ServesSignIn(self.Spec) {
		for _, s := range c.SignIns() {
			add(KindSignIn, s.Name, s.Spec, true)
		}
	}
	return files
}

// mayImport reports whether a server imports a source while all other servers are down.
func (c *Configuration) mayImport(server string, s *directoryv1.DirectorySource) bool {
	return !s.GetPasswordsOnly() && c.SourceReader(s, func(up Server) bool { return up.Name == server }) == server
}

// usesField reports whether a field of a virtual server has an effect on its server. A stopped one still sends.
func (c *Configuration) usesField(v VirtualServer, field string) bool {
	switch {
	case strings.HasPrefix(field, "outbound.credentials."):
		sender, _ := c.SendsAs(v.Spec.GetServer())
		return v.Spec.GetSmartHost() != "" && (sender.GUID == v.GUID || len(c.NamedBy(v)) > 0)
	case strings.HasPrefix(field, "tls.acme."):
		return runs(v) && len(c.ACMENames(v.Spec)) > 0
	}
	return runs(v)
}

// isLastResort reports whether a server in the DMZ gets the alerts for a channel only after all others have failed.
// That is too little reason to advise putting a secret there.
func (c *Configuration) isLastResort(s Server, ch Channel) bool {
	return Exposed(s.Spec) && !IsHeartbeat(ch) && len(ch.Spec.GetServers()) == 0 &&
		slices.ContainsFunc(c.Servers(), func(other Server) bool { return !Exposed(other.Spec) })
}

// SMTPConnectorsOf returns the enabled SMTP connectors of which a server is a bridgehead.
func (c *Configuration) SMTPConnectorsOf(server string) []SMTPConnector {
	self, _ := c.Server(server)
	return slices.DeleteFunc(slices.Clone(c.SMTPConnectors()), func(e SMTPConnector) bool {
		return e.Spec.GetDisabled() || !isBridgehead(self, e)
	})
}

func isBridgehead(s Server, e SMTPConnector) bool {
	heads := e.Spec.GetLocalBridgeheads()
	return slices.Contains(heads, s.Name) || len(heads) == 0 && e.Spec.GetRoutingGroup() == s.Spec.GetRoutingGroup()
}

// ImportsFrom reports whether a source names a server for its import, or the server imports it while all are up.
func (c *Configuration) ImportsFrom(server string, s *directoryv1.DirectorySource) bool {
	return !s.GetPasswordsOnly() && (slices.Contains(s.GetServers(), server) || c.SourceReader(s, func(Server) bool { return true }) == server)
}
