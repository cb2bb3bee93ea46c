package setup

import (
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// laterDefault is a default that came with a later version, and that an upgrade must not add to an installation.
type laterDefault struct {
	// on is the switch, which setup.json keeps for a host or a container.
	on *bool
	// newHost is its value at a first start.
	newHost bool
	// recovered and pods are its values where no setup.json tells: after `postroad recover`, and in the pods of the chart.
	recovered, pods bool
}

// laterDefaults has a row for each such default. stored are the objects of pods that are already installed.
func (a *Answers) laterDefaults(stored []*directoryv1.Object) []laterDefault {
	relay := a.Type == TypeRelay
	hasProviderFlags := a.Provider != "" || a.Sender != "" || a.SecretKind != "" // Every version with these flags has the first three rows.
	newOr := func(has func(*directoryv1.Object) bool) bool {
		return len(stored) == 0 || slices.ContainsFunc(stored, has)
	}
	return []laterDefault{
		{on: &a.RepairsLineEnds, newHost: true, recovered: hasProviderFlags, pods: true},
		{on: &a.EveryHostSends, newHost: true, recovered: hasProviderFlags, pods: true},
		// Each host on the Internet has a name and a certificate of its own.
		{on: &a.GroupListens, newHost: relay, recovered: relay && hasProviderFlags, pods: true},
		{on: &a.Forwards, newHost: true, pods: newOr(forwards)},
		{on: &a.RemovesOmitted, newHost: true},
		{on: &a.CompletesAddresses, newHost: relay, pods: newOr(completesAddresses)},
		{on: &a.ReservesQuota, newHost: relay, pods: newOr(reservesQuota)},
		{on: &a.BouncesFromPostmaster, newHost: true, pods: newOr(isPostmasterRule)},
		{on: &a.SparesSigned, newHost: relay, recovered: relay, pods: !slices.ContainsFunc(stored, rewritesSigned)},
	}
}

func (a *Answers) takeNewDefaults() {
	for _, d := range a.laterDefaults(nil) {
		*d.on = d.newHost
	}
}

func (a *Answers) takeRecoveredDefaults() {
	for _, d := range a.laterDefaults(nil) {
		*d.on = d.recovered
	}
}

func (a *Answers) takePodDefaults(stored []*directoryv1.Object) {
	for _, d := range a.laterDefaults(stored) {
		*d.on = d.pods
	}
}

func forwards(o *directoryv1.Object) bool { return o.GetOrganization().GetForwarding() }

func completesAddresses(o *directoryv1.Object) bool {
	name := directory.KeyOf(o).Name
	return (name == "mx" || name == "submission") && o.GetVirtualServer().GetCompleteAddresses()
}

func reservesQuota(o *directoryv1.Object) bool {
	return directory.KeyOf(o).Name == connectorName && o.GetSmtpConnector().GetReserveQuota()
}

// rewritesSigned recognises the older form of the rule that spares users. The rule for one mailbox has only one form.
func rewritesSigned(o *directoryv1.Object) bool {
	return directory.KeyOf(o).Name == senderRule && strings.Contains(o.GetMailRule().GetMatch(), "submitter") && !sparesSigned(o)
}
