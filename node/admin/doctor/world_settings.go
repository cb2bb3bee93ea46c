package doctor

import (
	"net/netip"
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// Listener is a virtual server of this node that is not stopped.
type Listener struct {
	directory.VirtualServer
	// Addresses are those that it listens on, without loopback, and Port25 those with that port.
	Addresses, Port25 []netip.Addr
	// Strangers says that much of the Internet may send to it, and OpenRelay that its own settings let much of the Internet relay.
	Strangers, OpenRelay bool
	// Gateways are empty outside a container.
	Gateways []Gateway
	// OwnClients is zero unless clients have come from the container's own address.
	OwnClients OwnClients
}

// Object is the virtual server's kind and name.
func (l Listener) Object() string { return directory.KindVirtualServer + "/" + l.Name }

func (l Listener) exposed() bool { return Face{Local: l.Addresses}.Exposed() }

// SettingChecks are the checks that [JudgeSettings] and [Configured] decide together.
func SettingChecks() []string {
	return []string{OpenRelay, ForwardedClients, WideNetworks, OldDevices, CleartextPasswords, LoginWithoutHost, InternalCert, Backscatter, UnsignedOrders}
}

// JudgeSettings finds the settings that are unsafe because of the host on which this node runs.
func JudgeSettings(conf *directory.Configuration, self directory.Server, listeners []Listener) (found []Finding) {
	for _, l := range listeners {
		found = slices.Concat(found, l.judgeRelay(), l.judgeGateways(conf), l.judgeOwnClients(conf), l.judgeExposure(), l.judgeOldDevices())
	}
	exposed := slices.ContainsFunc(listeners, func(l Listener) bool { return l.Strangers && l.exposed() })
	for _, f := range fromDirectory(slices.DeleteFunc(conf.OpenRelayConnectors(), func(f directory.Finding) bool { return !f.AppliesTo(self.Name) })) {
		f.Result = failIf(exposed)
		found = append(found, f)
	}
	if exposed && !self.Spec.GetHashedRecipients() { // with hashedRecipients, the configuration has the finding
		found = append(found, fromDirectory(conf.UnsignedOrders(self.Name))...)
	}
	return found
}

func (l Listener) judgeRelay() []Finding {
	if !l.OpenRelay {
		return nil
	}
	return []Finding{{Code: OpenRelay, Result: failIf(l.exposed()), Object: l.Object(),
		Text:  "Clients from much of the Internet may send mail to any domain through this virtual server. Spammers find an open relay within hours.",
		Cure:  "Replace the relay block with one that lists only your own networks.",
		Paste: patchCommand(l.Object(), "relay={networks: [127.0.0.1]}")}}
}

// judgeExposure finds the settings that are unsafe if strangers reach the virtual server at a public address.
func (l Listener) judgeExposure() (found []Finding) {
	if !l.Strangers || !l.exposed() {
		return nil
	}
	if (Face{Local: l.Port25}).Exposed() {
		const text = "Internet hosts are shown the node's internal certificate. Senders that verify certificates do not deliver here."
		found = fromDirectory(directory.InternalCertificate(l.VirtualServer, text))
	}
	if l.Spec.GetRecipientFilter().GetAcceptUnknown() {
		found = append(found, Finding{Code: Backscatter, Result: Warn, Object: l.Object(),
			Text: "Spam to unknown recipients is accepted and then bounces to its forged senders, which puts this host on block lists.",
			Cure: "Remove recipientFilter.acceptUnknown.", Paste: patchCommand(l.Object(), "recipientFilter.acceptUnknown=")})
	}
	return found
}

// judgeOldDevices adds to the warning of `postroadctl check` that the host has a public address.
func (l Listener) judgeOldDevices() []Finding {
	if !l.exposed() || !directory.WeakensForStrangers(l.Spec) {
		return nil
	}
	return []Finding{{Code: OldDevices, Result: Warn, Object: l.Object(),
		Text: "The allowances of oldDevices apply to every client on the Internet.",
		Cure: "Move oldDevices to a copy of this virtual server" + directory.NotToCopy(l.Spec.GetOldDevices().GetTls()) +
			" that lists the devices in clients. `postroadctl top devices` shows their addresses."}}
}
