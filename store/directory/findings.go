package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Codes of the checks of doctor that the configuration alone can fail. A released code never changes.
const (
	CodeCleartextPasswords = "cleartext-passwords"
	CodeDevices            = "devices"
	CodeInternalCert       = "internal-certificate"
	CodeLoginWithoutHost   = "login-without-smart-host"
	CodeOldDevices         = "old-devices"
	CodeOpenRelay          = "open-relay"
	CodeOutsideRecipients  = "outside-recipients"
	CodePasswordEnding     = "password-ending"
	CodeProviderSenders    = "provider-senders"
	CodeRateLimitGap       = "rate-limit-gap"
	CodeRuleAddress        = "rule-address"
	CodeSharedPort         = "shared-port"
	CodeSmallSizeLimit     = "small-size-limit"
	CodeUnsignedOrders     = "unsigned-orders"
	CodeWideNetworks       = "wide-networks"
)

// Finding is a warning that needs only the configuration, and that lasts as long as its setting. Validation
// gives it before the setting is applied, and doctor afterwards.
type Finding struct {
	Code   string
	Object Key
	Field  string
	// Servers are the servers that the finding applies to. An empty list means all.
	Servers []string
	// Text and Cure are full sentences.
	Text, Cure string
	// Patch has the changes of the object that complete the cure, as [PatchCommand] takes them. It may be empty.
	Patch []string
}

// AppliesTo reports whether a server has the fault.
func (f Finding) AppliesTo(server string) bool {
	return len(f.Servers) == 0 || slices.Contains(f.Servers, server)
}

// Problem returns the finding as a warning of validation, which ends with the code.
func (f Finding) Problem() Problem {
	rule := f.Text + " " + f.Cure
	if len(f.Patch) > 0 {
		rule += " Make the change in your file, or run `" + PatchCommand(f.Object, f.Patch...) + "`."
	}
	return Problem{f.Object.Kind, f.Object.Name, f.Field, rule + " [" + f.Code + "]"}
}

// Has reports whether a warning is that of a finding with the code.
func (p Problem) Has(code string) bool { return strings.HasSuffix(p.Rule, " ["+code+"]") }

// Findings returns all findings of the configuration. The list is shared and must not be changed.
func (c *Configuration) Findings() []Finding {
	if c.findings == nil {
		return nil
	}
	return c.findings()
}

func (c *Configuration) judge() (found []Finding) {
	for _, v := range c.VirtualServers() {
		if runs(v) {
			found = append(found, c.judgeVirtualServer(v)...)
		}
	}
	found = slices.Concat(found, c.cleartextSources(), c.wideDevices(), c.idleRedirects(), c.loginsWithoutSmartHost(), c.endingPasswords(), c.outsideRecipients())
	found = append(found, c.smallSizeLimits()...)
	found = append(found, c.ineffectiveRules(time.Now())...)
	if !c.HasOrganization() { // a part of a configuration cannot show that something is missing
		return found
	}
	found = slices.Concat(found, c.unusableSenders(time.Now()), c.unsatisfiableRules())
	return slices.Concat(found, c.sharedPorts(), c.devicesWithoutEntrance(), c.unsignedPerimeter())
}

func runs(v VirtualServer) bool { return v.Spec.GetState() != directoryv1.RunState_RUN_STATE_STOPPED }

// findings returns the findings of the checked objects as warnings. An object that breaks a rule
// gets none, because they could be mere effects of that mistake.
func (c *checker) findings() (warnings []Problem) {
	var objs []*Object
	for _, kind := range Kinds() {
		for _, o := range c.byKind[kind] {
			// A configuration needs GUIDs, which files lack.
			meta := &directoryv1.Metadata{Name: o.GetMetadata().GetName(), Guid: uuid.NewString(), Added: o.GetMetadata().GetAdded()}
			objs = append(objs, &Object{Metadata: meta, Spec: o.GetSpec()})
		}
	}
	conf, err := NewConfiguration(0, objs)
	if err != nil { // the checker reports the same mistake
		return nil
	}
	broken := map[Key]bool{}
	for _, p := range c.problems {
		broken[Key{p.Kind, p.Name}] = true
	}
	for _, f := range slices.Concat(conf.Findings(), conf.unconfirmedOpenRelays()) {
		if !broken[f.Object] {
			warnings = append(warnings, f.Problem())
		}
	}
	return warnings
}

// newWarnings returns the checker's warnings and findings, without those that the configuration had before
// a change. People learn to ignore a warning that comes with every change.
func (c *checker) newWarnings(before map[Key]*Object) []Problem {
	warnings := sortProblems(append(c.findings(), c.warnings...))
	if len(warnings) == 0 {
		return nil
	}
	earlier := newChecker(afterChanges(before, nil))
	earlier.configuration()
	standing := map[Problem]bool{}
	for _, w := range append(earlier.findings(), earlier.warnings...) {
		standing[w] = true
	}
	return slices.DeleteFunc(warnings, func(w Problem) bool { return standing[w] })
}

// NewWarnings returns the warnings that changes bring about. It does not validate recipients.
func NewWarnings(stored []*Object, changes []Change) []Problem {
	config := map[Key]*Object{}
	for _, o := range stored {
		if o.GetRecipient() == nil {
			config[KeyOf(o)] = o
		}
	}
	entries := newFalsePatterns(changes)
	changes = slices.DeleteFunc(slices.Clone(changes), func(ch Change) bool { return ch.Key().Kind == KindRecipient })
	c := newChecker(afterChanges(config, changes))
	c.configuration()
	c.warnings = append(c.warnings, entries...)
	return c.newWarnings(config)
}

// idleRedirects finds the rules that redirect to a connector which can take no mail.
func (c *Configuration) idleRedirects() (found []Finding) {
	for _, r := range c.MailRules() {
		if !redirectsRoute(r.Spec) {
			continue
		}
		if err := c.redirectFault(r.Spec.GetTo()); err != nil {
			outcome := "The rule has no effect, so its mail takes the usual route"
			if errors.Is(err, errDisabled) || errors.Is(err, errNoAddressSpace) {
				outcome = "The rule's mail waits"
			}
			found = append(found, Finding{Code: CodeRuleAddress, Object: Key{KindMailRule, r.Name}, Field: "to", Servers: r.Spec.GetServers(),
				Text: fmt.Sprintf("%s: %v.", outcome, err),
				Cure: "Correct the field to of the rule, or delete the rule."})
		}
	}
	return found
}

// firstFew names at most four entries of a list.
func firstFew(list []string) string {
	if len(list) > 4 {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:3], ", "), len(list)-3)
	}
	return strings.Join(list, ", ")
}
