package doctor

import (
	"strings"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks of `security: strict`.
const (
	NotStrict     = "not-strict"
	StrictIgnored = "strict-ignored"
)

// strict reports an organisation that is not strict, or is so only on paper.
func (c ClusterFacts) strict() (found []Finding) {
	if c.Organization == nil {
		const why = "The node has no configuration."
		return []Finding{Skipped(NotStrict, why), Skipped(StrictIgnored, why)}
	}
	oldNodes, oldMembers := verify.IgnoreStrict(c.Nodes, c.Members)
	org := directory.KeyOf(c.Organization).String()
	if directory.IsStrict(c.Organization) {
		for _, name := range oldNodes {
			found = append(found, Finding{Code: StrictIgnored, Result: Warn, Nodes: []string{name}, Object: server(name),
				Text: "The node is too old for `security: strict`. It obeys unsigned orders of other nodes, and does not check the From address of users.",
				Cure: "Upgrade the package on its host."})
		}
		for _, name := range oldMembers {
			found = append(found, Finding{Code: StrictIgnored, Result: Warn, Object: Etcd + " " + name,
				Text:    "The member does not enforce `security: strict`, so any node can read all secrets and change the configuration through it.",
				Cure:    "An etcd of your own cannot enforce the setting. For `postroad etcd`, upgrade the package on its host, and run:",
				Paste:   "systemctl restart postroad-etcd",
				InImage: advise("An etcd of your own cannot enforce the setting. For `postroad etcd`, replace its container with one of this version.")})
		}
		return found
	}
	found = []Finding{Skipped(StrictIgnored, "The organisation is not strict.")}
	if c.demo() {
		return append(found, Skipped(NotStrict, "All nodes listen on loopback addresses, as in a demo."))
	}
	first := ""
	for _, name := range oldMembers {
		oldNodes = append(oldNodes, Etcd+" "+name)
	}
	if len(oldNodes) > 0 {
		first = "First upgrade " + strings.Join(oldNodes, ", ") + ", which would ignore the setting. "
	}
	read := func(manual string) string {
		return first + "Read \"Strict mode\" in " + manual + "security.md. Every change then needs an administrator's context."
	}
	patch := patchCommand(org, "security=strict")
	return append(found, Finding{Code: NotStrict, Result: Warn, Object: org,
		Text: "The organisation is not strict. An intruder on one host can change the configuration of all, and a user can send under a colleague's name.",
		Cure: read(manualOnHost), Paste: patch, InImage: &Variant{Cure: read(manualInImage), Paste: patch}})
}

// demo reports whether the organisation is a trial that no other host can reach.
func (c ClusterFacts) demo() bool {
	for _, g := range c.Map.GetGroups() {
		for _, s := range g.GetServers() {
			if !directory.IsLoopback(s.GetSmtpAddress()) {
				return false
			}
		}
	}
	return true
}
