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

// KeepDefaults chooses the newer defaults for a relay that keeps no answers, so that an upgrade leaves its stored objects as they are.
// A new relay has no stored objects, and gets all of them.
func (a *Answers) KeepDefaults(stored []*directoryv1.Object) {
	a.ReservesQuota = len(stored) == 0
	a.SparesSigned = true
	for _, o := range stored {
		switch name := o.GetMetadata().GetName(); {
		case name == "internet" && o.GetSmtpConnector() != nil:
			a.ReservesQuota = o.GetSmtpConnector().GetReserveQuota()
		case name == senderRule && strings.Contains(o.GetMailRule().GetMatch(), "submitter"): // The rule for one mailbox has only one form.
			a.SparesSigned = sparesSigned(o)
		}
	}
}

// RelayObjects checks and completes the answers for a relay, and returns the objects that [Init] would make.
// The objects name the files with secrets where they are, because no copies are made.
func (a *Answers) RelayObjects(ctx context.Context) ([]*directoryv1.Object, error) {
	a.Type = TypeRelay
	a.RepairsLineEnds = true
	a.EveryHostSends = true
	a.GroupListens = true
	a.CompletesAddresses = true
	a.secretsInPlace = true
	if err := (prompter{out: io.Discard}).complete(ctx, a); err != nil {
		return nil, err
	}
	return a.objects(organizationFile)
}

// Overlay returns a user's own objects, and the basic objects that they do not replace. An Organization keeps
// the protections that it does not mention.
func (a Answers) Overlay(basic, own []*directoryv1.Object) []*directoryv1.Object {
	a.keepOffDNS(own)
	for _, o := range basic {
		keepProtections(counterpart(own, o), o)
	}
	return overlay(basic, own)
}
