package setup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// adviseNext prints what the administrator has to do after the steps.
func (r *rescue) adviseNext(steps []step) {
	advice := r.waysOut(r.config)
	if r.fresh && !slices.Contains(steps, foundEtcd) {
		advice = []string{fmt.Sprintf("etcd works, so this host only has to join: run 'postroadctl node add %s', and here the line that it prints.\n"+
			"  Then run 'postroadctl node replace %[1]s'.\n"+
			"  If no administrator has a context, first run 'postroad recover' on a host that has survived.", r.server)}
	} else {
		advice = append(advice, r.lostHosts(steps)...)
		advice = append(advice, r.filesOfLostHosts()...)
	}
	if r.fresh && slices.Contains(steps, foundEtcd) {
		advice = append(advice, fmt.Sprintf("Restore the mailboxes of %s from your own backup. "+
			"'postroadctl node replace %[1]s' reports the waiting mail that was lost with the old disk.", r.server))
	}
	if r.perimeter {
		advice = append(advice, "Delete the backup and the recovery key from this host before the Internet can reach it. Together they control the organisation.")
	}
	advice = append(advice, r.missingFiles()...)
	advice = append(advice, r.lostKeys(steps)...)
	if slices.Contains(steps, restoreAuthority) {
		advice = append(advice, fmt.Sprintf("Move %s to a safe place off this host. Anyone who has it can create administrators.", r.etc("ca")))
	}
	if r.inImage && r.Foreground && !r.DryRun && slices.Contains(steps, foundEtcd) {
		advice = append(advice, "Stop this container, and start one with the usual command, 'init' or 'join', on the same volume.")
	}
	if len(advice) > 0 {
		r.say("\nWhat to do next:\n- %s", strings.Join(advice, "\n- "))
	}
}

// lostHosts has the commands that replace the lost hosts.
func (f findings) lostHosts(steps []step) (advice []string) {
	if gone := f.gone(); len(gone) > 0 {
		lines := "Replace each lost host. Run 'node add', then on the new host the line that it prints, and then 'node replace':"
		for _, name := range gone {
			lines += "\n    postroadctl node add " + name
			if f.isVoter(name) {
				lines += " --etcd"
			}
			lines += "\n    postroadctl node replace " + name
		}
		advice = append(advice, lines, "Give up a host that will not be replaced with 'postroadctl node remove NAME --lost'.")
	}
	for _, name := range f.hidden {
		advice = append(advice, fmt.Sprintf("Find out whether %s still runs. If it does, it finds etcd once a neighbour is back; "+
			"'postroadctl directory backup --kept FILE' on that host saves its configuration before then.\n"+
			"  If it is lost, replace it with 'postroadctl node add %[1]s' and 'postroadctl node replace %[1]s'.", name))
	}
	if slices.Contains(steps, foundEtcd) || slices.Contains(steps, shrinkEtcd) {
		advice = append(advice, "etcd has one member now. With two more ('postroadctl node add NAME --etcd') it survives the loss of a host.")
	}
	return advice
}

// lostKeys says how to end the trust in the keys that the lost hosts had.
func (f findings) lostKeys(steps []step) (advice []string) {
	if slices.Contains(steps, moveIssuer) {
		advice = append(advice, "When every lost host is replaced or removed, run 'postroadctl ca retire'. Until then, the earlier issuer's key can sign for hosts.\n"+
			"  If a lost host had ca.key and may be in the wrong hands, run 'postroadctl ca replace FOLDER' first.")
	}
	if slices.Contains(steps, withdrawAdmins) {
		for _, name := range f.lostAdmins {
			advice = append(advice, fmt.Sprintf("The earlier contexts of %s are withdrawn. For a workstation, make a new one with "+
				"'postroadctl user renew %[1]s', or with 'postroadctl user add %[1]s --role admin' if 'user list' lacks the name.", name))
		}
	} else if slices.Contains(steps, restoreAuthority) && (f.fresh || len(f.lost) > 0) {
		advice = append(advice, "If a lost host had a context of somebody in 'postroadctl user list', withdraw it with 'postroadctl ca withdraw KEY --reason lost'.")
	}
	return advice
}

// waysOut names the SMTP connectors whose bridgeheads are all lost, with the cure for each.
func (f findings) waysOut(c *directory.Configuration) (advice []string) {
	gone := f.gone()
	for _, connector := range c.SMTPConnectors() {
		group := connector.Spec.GetRoutingGroup()
		var all, alive []string
		for _, s := range c.Servers() {
			if s.Spec.GetRoutingGroup() == group {
				all = append(all, s.Name)
				if !slices.Contains(gone, s.Name) {
					alive = append(alive, s.Name)
				}
			}
		}
		bridgeheads := connector.Spec.GetLocalBridgeheads()
		if len(bridgeheads) == 0 {
			bridgeheads = all
		}
		if connector.Spec.GetDisabled() || slices.ContainsFunc(bridgeheads, func(name string) bool { return slices.Contains(alive, name) }) {
			continue
		}
		line := fmt.Sprintf("Outbound mail waits, because the connector %s has lost %s. ", connector.Name, strings.Join(bridgeheads, ", "))
		if len(alive) == 0 {
			advice = append(advice, line+"It leaves when a host of the routing group "+group+" is back.")
		} else {
			advice = append(advice, fmt.Sprintf("%sIf your SPF record and your smart host allow %s, run:\n    postroadctl group bridgeheads %s %[2]s --connector %[4]s",
				line, alive[0], group, connector.Name))
		}
	}
	return advice
}
