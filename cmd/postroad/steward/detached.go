package steward

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// valuesPlan is one apply of the values.
type valuesPlan struct {
	// attached are the objects that the values alone describe.
	attached []*directoryv1.Object
	// patched are the objects of `postroadctl patch --detach` in which the values change a field.
	patched  []*directoryv1.Object
	digests  fieldDigests
	warnings []directory.Problem
}

// planValues keeps each patched field while its value is unchanged. stored are those of [storedObjects].
func (s *steward) planValues(ctx context.Context, d *etcd.Directory, stored []*directoryv1.Object) (p valuesPlan, err error) {
	// The digests ignore the stored objects, so that a patch cannot look like a changed value.
	plain, err := s.values.objects(ctx, s.release, s.charter.organization)
	if err != nil {
		return p, err
	}
	objs, err := s.values.objects(ctx, s.release, s.charter.organization, stored...)
	if err != nil {
		return p, err
	}
	p.digests = digestsOf(plain)
	m := valuesMerge{last: s.charter.Objects, onlySecrets: s.charter.Applied == s.values.digest}
	if len(m.last) == 0 && m.onlySecrets { // 0.7.0 records no digests
		m.last = p.digests
	}
	known := map[directory.Key]*directoryv1.Object{}
	for _, o := range plain {
		if key := directory.KeyOf(o); m.last.has(pathDigest(key.String())) {
			known[key] = o
		}
	}
	detached, err := readDetached(ctx, d, known)
	if err != nil {
		return p, errors.Join(directory.ErrUnavailable, err)
	}
	for _, o := range objs {
		if key := directory.KeyOf(o); detached[key] == nil {
			p.attached = append(p.attached, o)
		} else {
			err = errors.Join(err, p.addDetached(o, detached[key], m.result(known[key], o, detached[key])))
		}
	}
	return p, errors.Join(err, checkSignIns(p.attached, stored), checkSignIns(p.patched, stored))
}

func (p *valuesPlan) addDetached(wanted, stored, merged *directoryv1.Object) error {
	key := directory.KeyOf(wanted)
	if proto.Equal(specMessage(merged).Interface(), specMessage(wanted).Interface()) {
		p.attached = append(p.attached, wanted)
		return nil
	}
	if is := providerOf(merged); is.GetCredentials() != nil && !proto.Equal(is, providerOf(stored)) && !proto.Equal(is, providerOf(wanted)) {
		return fmt.Errorf("%s: both a patch and the values change the provider or the credentials, so a secret could go to the wrong host; "+
			"copy the patch into the values, or revert it", key)
	}
	if !proto.Equal(merged, stored) {
		p.patched = append(p.patched, merged)
	}
	p.warnings = append(p.warnings, directory.NewProblem(key, "",
		"was detached, and keeps its patches until the values change the same fields; copy the patches into the values"))
	return nil
}

// providerOf returns the fields of a connector that decide which host gets which secret.
func providerOf(o *directoryv1.Object) *directoryv1.SMTPConnector {
	c := o.GetSmtpConnector()
	credentials := proto.CloneOf(c.GetCredentials())
	if credentials != nil {
		credentials.Expires = ""
	}
	return &directoryv1.SMTPConnector{Preset: c.GetPreset(), Region: c.GetRegion(), SmartHosts: c.GetSmartHosts(), Credentials: credentials}
}

// valuesMerge carries changed values over to a detached object. The merge of containers needs the earlier values, which pods lack.
type valuesMerge struct {
	last fieldDigests
	// onlySecrets says that the ConfigMap is unchanged, so that any other difference is a default of another version.
	onlySecrets bool
}

// result detects changes in plain, but takes the values from next, because plain has the defaults of a new installation.
func (m valuesMerge) result(plain, next, stored *directoryv1.Object) *directoryv1.Object {
	merged := proto.CloneOf(stored)
	spec := specMessage(merged)
	m.block(directory.KeyOf(next).String(), specMessage(plain), specMessage(next), spec)
	if directory.HasPassword(merged) {
		spec.Clear(spec.Descriptor().Fields().ByName("keys"))
	}
	return merged
}

// block changes stored in place.
func (m valuesMerge) block(path string, plain, next, stored protoreflect.Message) {
	fields := stored.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		field := directory.FieldPath(path, fd.JSONName())
		switch changed := (!m.onlySecrets || isSecretField(fd)) && m.last.changed(field, plain, fd); {
		case isSingleBlock(fd) && (changed || next.Has(fd)):
			present := changed && next.Has(fd) || !changed && stored.Has(fd) // An empty block may switch something on.
			inner := stored.Mutable(fd).Message()
			m.block(field, plain.Get(fd).Message(), next.Get(fd).Message(), inner)
			if !present && proto.Size(inner.Interface()) == 0 {
				stored.Clear(fd)
			}
		case changed && next.Has(fd):
			stored.Set(fd, next.Get(fd))
		case changed:
			stored.Clear(fd)
		}
	}
}

// readDetached returns those of the chosen objects that are stored without a label.
func readDetached(ctx context.Context, d *etcd.Directory, chosen map[directory.Key]*directoryv1.Object) (map[directory.Key]*directoryv1.Object, error) {
	kinds := map[string]bool{}
	for key := range chosen {
		kinds[key.Kind] = true
	}
	detached := map[directory.Key]*directoryv1.Object{}
	for kind := range kinds {
		if _, err := d.Read(ctx, kind, 0, func(page []*directoryv1.Object, _ int64) error {
			for _, o := range page {
				if key := directory.KeyOf(o); chosen[key] != nil && o.GetMetadata().GetLabel() == "" {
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
