package vocabulary

import (
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file has one rule: no program writes back, or calls a backup complete, what it has not understood.

// Program is a program that handles objects, with the settings that it knows.
type Program struct {
	Knows Vocabulary
	// Name names the program within a sentence, and Cure says how to get a newer one.
	Name, Cure string
}

// Postroadctl returns this process as the command postroadctl.
func Postroadctl() Program {
	return Program{Own(), "this postroadctl", "upgrade postroadctl to the version of the nodes"}
}

// Postroad returns this process as a node, a steward or a command of postroad.
func Postroad() Program {
	return Program{Own(), "this version of postroad", "upgrade postroad on this host, or use a node that is upgraded"}
}

// Member returns a member of etcd that knows these settings.
func Member(knows Vocabulary) Program {
	return Program{knows, "the member of etcd",
		"upgrade postroad on each host that has a member, and restart the members, as `postroadctl node restart --all` does"}
}

// Refusal says that the program is too old for a setting of a subject, such as an object.
func (p Program) Refusal(subject, setting, consequence string) error {
	return fmt.Errorf("%s has %s, for which %s %w, so %s; %s", subject, setting, p.Name, directory.ErrTooOld, consequence, p.Cure)
}

// The consequences that a refusal can name.
const (
	LostInBackup = "the backup would be incomplete"
	LostInChange = "the change would lose that setting"
)

// Reads refuses objects that the program cannot write down in full.
func (p Program) Reads(objs []*directory.Object, consequence string) error {
	for _, o := range objs {
		if parts := p.Knows.unknownParts(o); len(parts) > 0 {
			return p.Refusal(subjectOf(o), parts[0].name, consequence)
		}
	}
	return nil
}

// LacksKind refuses a backup, because the program has to pass over the object with this key.
func (p Program) LacksKind(key directory.Key) error {
	return p.Refusal(key.String(), newKind, LostInBackup)
}

// ReadsOrigin refuses a backup whose origin says more than this program can write down.
func (p Program) ReadsOrigin(origin *directoryv1.BackupOrigin) error {
	if len(origin.ProtoReflect().GetUnknown()) > 0 {
		return p.Refusal("the header of the backup", "a new field", LostInBackup)
	}
	return nil
}

// ReadsEntry is [Program.Reads] for an entry of an import.
func (p Program) ReadsEntry(e *directoryv1.ImportEntry) error {
	if e.GetRecipient() == nil {
		return nil
	}
	if parts := p.Knows.unknownParts(&directory.Object{Spec: &directoryv1.Object_Recipient{Recipient: e.GetRecipient()}}); len(parts) > 0 {
		return p.Refusal("an entry", parts[0].name, "the import would damage that setting")
	}
	return nil
}

// subjectOf also names an object of an unknown kind.
func subjectOf(o *directory.Object) string {
	key := directory.KeyOf(o)
	if kind := o.GetMetadata().GetKind(); key.Kind == "" && directory.ValidName(kind) {
		key.Kind = kind
	}
	return key.String()
}

// Keeps refuses a change that drops or alters a part that the program does not know. The program
// may pass such a part on, and may delete a whole object.
func (p Program) Keeps(changes ...directory.Change) error {
	for _, ch := range changes {
		if lost := p.Knows.lost(ch); len(lost) > 0 {
			return p.Refusal(ch.Key().String(), lost[0].name, LostInChange)
		}
	}
	return nil
}

func (v Vocabulary) lost(ch directory.Change) []part {
	if ch.Before == nil || ch.After == nil || ch.Before == ch.After {
		return nil
	}
	had := v.unknownParts(ch.Before)
	if len(had) == 0 {
		return nil
	}
	return missing(had, v.unknownParts(ch.After))
}

// Stores refuses to let an older program plan a change that it would get wrong. That program stores the parts that it does
// not know as they were sent, while this version may have to complete them, as it does with the hashes of API keys.
func (p Program) Stores(sent, completed *directory.Object) error {
	asSent, right := p.Knows.unknownParts(sent), p.Knows.unknownParts(completed)
	if wrong := slices.Concat(missing(right, asSent), missing(asSent, right)); len(wrong) > 0 {
		return p.Refusal(subjectOf(sent), wrong[0].name, "the change would damage that setting")
	}
	return nil
}
