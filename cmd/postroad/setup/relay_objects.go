package setup

import (
	"context"
	"io"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// senderRule is the name of the rule that gives mail the address of --sender.
const senderRule = "one-sender"

func sparesSigned(rule *directoryv1.Object) bool {
	return strings.Contains(rule.GetMailRule().GetMatch(), hasSignature)
}

// RelayObjects checks and completes the answers for a relay, and returns the objects that [Init] would make.
// The objects name the files with secrets where they are, because no copies are made.
// The stored objects show which defaults an installed relay has.
func (a *Answers) RelayObjects(ctx context.Context, stored []*directoryv1.Object) ([]*directoryv1.Object, error) {
	a.Type = TypeRelay
	a.takePodDefaults(stored)
	a.secretsInPlace = true
	if err := (prompter{out: io.Discard}).complete(ctx, a); err != nil {
		return nil, err
	}
	objs, err := a.objects(organizationFile)
	for _, o := range objs {
		// The setting has no effect in pods, so an upgrade has no reason to write it.
		if installed := counterpart(stored, o).GetOrganization(); installed != nil {
			o.GetOrganization().DistrustOwnAddress = installed.DistrustOwnAddress
		}
	}
	return objs, err
}
