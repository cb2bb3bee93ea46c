package etcd

import (
	"io"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestKeysInTheDirectory(t *testing.T) {
	d := newDirectory(t)
	ctx := t.Context()
	apply(t, d, loadThreeSites(t)...)
	apply(t, d, decodeAll(t, "{kind: DKIMKey, name: k, spec: {domain: example.test, selector: s, state: signing}}")...)
	created := get(t, d, directory.KindDKIMKey, "k").GetDkimKey()
	if created.GetState() != directory.KeyCreated || created.GetPrivateKey() == "" {
		t.Fatalf("applied: %v", created)
	}
	for _, spec := range []string{"selector: t", "selector: s, publicKey: AAAA", "selector: s, privateKey: nWGxne/9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A="} {
		requireIs(t, applyError(t, d, decodeAll(t, "{kind: DKIMKey, name: k, spec: {domain: example.test, "+spec+"}}")...), directory.ErrInvalid)
	}
	setAndUndo := func(state directoryv1.KeyState, want error) {
		seen, err := d.Configuration(ctx)
		requireIs(t, err, nil)
		keys := map[string]*directoryv1.DKIMKey{"k": proto.CloneOf(created)}
		keys["k"].State = state
		requireIs(t, d.SetKeys(ctx, seen, keys), nil)
		requireIs(t, d.SetKeys(ctx, seen, keys), directory.ErrConflict)
		_, _, err = d.Undo(ctx, get(t, d, directory.KindDKIMKey, "k").GetMetadata().GetRevision(), false, false)
		requireIs(t, err, want)
	}
	setAndUndo(directory.KeySigning, nil)
	if !proto.Equal(get(t, d, directory.KindDKIMKey, "k").GetDkimKey(), created) {
		t.Error("undo has not put the key back")
	}
	setAndUndo(directory.KeyRetired, directory.ErrFinal)
	entries, err := d.Log(ctx, 0)
	requireIs(t, err, nil)
	for _, e := range entries {
		_, changes, err := d.Logged(ctx, e.GetRevision())
		requireIs(t, err, nil)
		for _, ch := range changes {
			if directory.SigningSecrets(ch.Before) != nil || directory.SigningSecrets(ch.After) != nil {
				t.Errorf("the log has the private key at revision %d", e.GetRevision())
			}
		}
	}
}

func TestAnUpgradedFollowerReadsAllAgain(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	var last directory.Event
	for _, partial := range []bool{false, true} {
		last.Position.Partial = partial
		requireIs(t, d.Watch(t.Context(), last.Position, func(e directory.Event) error {
			last = e
			if e.End || !e.Snapshot {
				return io.EOF
			}
			return nil
		}), io.EOF)
		if !last.Snapshot || last.Position.Partial {
			t.Errorf("partial %v: snapshot %v, at %+v", partial, last.Snapshot, last.Position)
		}
	}
}

func TestConfigurationOfSomeKinds(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	whole, err := d.Configuration(t.Context())
	requireIs(t, err, nil)
	part, err := d.ConfigurationOf(t.Context(), directory.KindSignIn, directory.KindServer)
	requireIs(t, err, nil)
	if len(part.Servers()) != len(whole.Servers()) || len(part.Groups()) > 0 || part.Revision() != whole.Revision() {
		t.Errorf("got %d servers and %d routing groups at revision %d", len(part.Servers()), len(part.Groups()), part.Revision())
	}
}
