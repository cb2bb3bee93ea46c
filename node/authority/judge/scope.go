package judge

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
)

// covers reports whether a permit allows the change of one object. A method that is not listed
// allows none.
func covers(c Case, ch directory.Change) bool {
	// The member plans these calls from the signed request, so their changes are the requested ones.
	requested := c.Operation == Requested
	kind := ch.Key().Kind
	switch c.Permit.Method {
	case directoryv1.DirectoryService_Apply_FullMethodName, directoryv1.DirectoryService_ApplyAll_FullMethodName,
		directoryv1.DirectoryService_ApplyProvisionally_FullMethodName:
		return requested && (ch.After != nil || directory.IsRenamed(ch, c.Changes))
	case directoryv1.DirectoryService_ApplyLabelled_FullMethodName, directoryv1.DirectoryService_Undo_FullMethodName,
		directoryv1.DirectoryService_Restore_FullMethodName:
		return requested
	case directoryv1.DirectoryService_Import_FullMethodName:
		return requested && kind == directory.KindRecipient
	case directoryv1.DirectoryService_Delete_FullMethodName:
		r, _ := c.Request.(*directoryv1.DeleteRequest)
		return requested && ch.After == nil && names(r.GetName(), ch.Key())
	case directoryv1.SourceService_SyncSource_FullMethodName:
		r, _ := c.Request.(*directoryv1.SyncSourceRequest)
		return kind == directory.KindRecipient && c.Operation == ImportSource && c.Confirm == r.GetConfirm() &&
			names(r.GetName(), directory.Key{Kind: directory.KindDirectorySource, Name: c.Source})
	case directoryv1.KeyService_RotateSRS_FullMethodName:
		return kind == directory.KindSRS && differsOnlyIn(ch, "secrets", "rotated")
	case directoryv1.KeyService_ChangeKeys_FullMethodName:
		r, _ := c.Request.(*directoryv1.ChangeKeysRequest)
		return kind == directory.KindDKIMKey && c.Operation == SetKeys && asksForKey(r, ch, c.Config)
	case topologyv1.TopologyService_Drain_FullMethodName:
		r, _ := c.Request.(*topologyv1.DrainRequest)
		return differsOnlyIn(ch, "drain", "drain_note") && asksForDrain(r, ch.After)
	}
	return false
}

// names reports whether a person means an object by what was typed.
func names(typed string, key directory.Key) bool {
	return strings.EqualFold(directory.TrimKind(key.Kind, typed), key.Name)
}

// specOf returns the message in the spec of an object.
func specOf(o *directory.Object) protoreflect.Message {
	m := o.ProtoReflect()
	return m.Get(m.WhichOneof(m.Descriptor().Oneofs().ByName("spec"))).Message()
}

// differsOnlyIn reports whether an object stays as it is, apart from these fields of its spec.
func differsOnlyIn(ch directory.Change, fields ...protoreflect.Name) bool {
	if ch.Before.GetSpec() == nil || ch.After.GetSpec() == nil {
		return false
	}
	rest := func(o *directory.Object) *directory.Object {
		o = proto.CloneOf(o)
		o.Metadata.Revision = 0
		spec := specOf(o)
		for _, name := range fields {
			if field := spec.Descriptor().Fields().ByName(name); field != nil {
				spec.Clear(field)
			}
		}
		return o
	}
	return proto.Equal(rest(ch.Before), rest(ch.After))
}

func asksForDrain(r *topologyv1.DrainRequest, after *directory.Object) bool {
	key := directory.KeyOf(after)
	drained, ok := specOf(after).Interface().(interface{ GetDrain() directoryv1.DrainMode })
	if !ok || !names(r.GetName(), key) || !strings.HasSuffix(key.Kind, r.GetKind()) { // the kind may be empty, or "Connector"
		return false
	}
	if key.Kind == directory.KindRoutingGroup && r.GetKind() != key.Kind { // A server may have the name of its routing group.
		return false
	}
	mode := directoryv1.DrainMode_value["DRAIN_MODE_"+strings.ToUpper(r.GetMode())] // "none" is the zero value
	return drained.GetDrain() == directoryv1.DrainMode(mode)
}

// asksForKey keeps a command for DKIM keys to the domains that it names, and to its verb.
func asksForKey(r *directoryv1.ChangeKeysRequest, ch directory.Change, config map[directory.Key]*directory.Object) bool {
	before, after := ch.Before.GetDkimKey(), ch.After.GetDkimKey()
	switch verb := r.GetVerb(); {
	case len(r.GetNames()) > 0 && !domainsOf(r.GetNames(), config)[directory.DomainKey(cmp.Or(before, after).GetDomain())]:
		return false
	case before == nil:
		return verb != directoryv1.KeyVerb_KEY_VERB_PUBLISH
	case after == nil:
		return verb != directoryv1.KeyVerb_KEY_VERB_CREATE
	case after.GetState() == directory.KeyRevoked && before.GetState() != directory.KeyRevoked && verb != directoryv1.KeyVerb_KEY_VERB_REVOKE:
		return false
	}
	return differsOnlyIn(ch, "state", "since", "due", "private_key") && (after.GetPrivateKey() == before.GetPrivateKey() || directory.Destroyed(after))
}

// domainsOf returns the domains that are typed, or have a key that is. A key may sign for several.
func domainsOf(typed []string, config map[directory.Key]*directory.Object) map[string]bool {
	named, keys := map[string]bool{}, map[string]bool{}
	for _, name := range typed {
		named[directory.DomainKey(strings.TrimPrefix(directory.TrimKind(directory.KindDKIMKey, name), "@"))] = true
	}
	for key, o := range config {
		if k := o.GetDkimKey(); k != nil && (named[directory.DomainKey(key.Name)] || named[directory.DomainKey(k.GetDomain())]) {
			keys[k.GetPublicKey()] = true
		}
	}
	for _, o := range config {
		if k := o.GetDkimKey(); k != nil && keys[k.GetPublicKey()] {
			named[directory.DomainKey(k.GetDomain())] = true
		}
	}
	return named
}

// MayRemoveMember says why a permit does not allow the removal of the member with these names.
func MayRemoveMember(c Case, member []string) error {
	r, _ := c.Request.(*directoryv1.RemoveMemberRequest)
	if c.Permit.Method != directoryv1.DirectoryService_RemoveMember_FullMethodName ||
		!slices.ContainsFunc(member, func(name string) bool { return strings.EqualFold(name, r.GetMember()) }) {
		return beyond(c, "the removal of this member of etcd")
	}
	return nil
}

// MayAddTrust says why a permit allows no addition to the trust record.
func MayAddTrust(c Case) error {
	if m := c.Permit.Method; m != trustv1.TrustService_Add_FullMethodName && m != directoryv1.DirectoryService_Restore_FullMethodName {
		return beyond(c, "a change of the authorities and withdrawn certificates")
	}
	return writes(c)
}

// clockSkew is how far in the future a node may date a withdrawal. A later one would also shut
// out the certificates that replace the withdrawn ones.
const clockSkew = 10 * time.Minute

// AskedTrust returns the part of a node's trust record that the request asks for. A restore asks
// for backedUp, the record in its request. Beyond that, a restore and a repair get only what is
// believable. Authorities count only if a root has signed them.
func AskedTrust(c Case, offered, backedUp trust.Record) trust.Record {
	r, _ := c.Request.(*trustv1.AddRequest)
	if len(r.GetWithdrawals())+len(r.GetAuthorities()) == 0 {
		offered.Withdrawn = believable(c, offered.Withdrawn)
		if c.Permit.Digest != nil { // otherwise the node may have made the request up
			offered, _ = offered.Merge(backedUp)
		}
		return offered
	}
	offered.Withdrawn = slices.DeleteFunc(slices.Clone(offered.Withdrawn), func(w trust.Withdrawal) bool {
		return w.Key == "" && w.At.After(c.Now.Add(clockSkew)) || !slices.ContainsFunc(r.GetWithdrawals(), func(asked *trustv1.Withdrawal) bool {
			if asked.GetKey() != "" {
				return strings.EqualFold(asked.GetKey(), string(w.Key))
			}
			// A server stands for its whole host.
			ofHost := trust.Role(asked.GetRole()) == trust.RoleServer && !w.Role.IsPerson()
			return asked.GetName() == w.Name && (trust.Role(asked.GetRole()) == w.Role || ofHost)
		})
	})
	return offered
}

// believable limits the withdrawals for which there is only the node's word. One compromised node
// must not lock everybody out, so the signer and the signer's root stay valid, and no withdrawal
// reaches into the future. An honest node loses nothing, because it has just accepted the signer.
func believable(c Case, offered []trust.Withdrawal) (kept []trust.Withdrawal) {
	spared := []trust.KeyID{trust.KeyOf(c.Signer)}
	for _, root := range c.Roots {
		if c.Signer.CheckSignatureFrom(root) == nil {
			spared = append(spared, trust.KeyOf(root))
		}
	}
	by := c.Permit.By
	issued := trust.FirstIssuedAt(c.Signer)
	for _, w := range offered {
		if w.At.After(c.Now) {
			w.At = c.Now.UTC()
		}
		ofSigner := w.Key == "" && w.Role == by.Role && w.Name == by.Name && !issued.After(w.At)
		if !ofSigner && !slices.Contains(spared, w.Key) {
			kept = append(kept, w)
		}
	}
	return kept
}
