package postfix

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/outbound/hostusers"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

type converter struct {
	*convert.Result
	source *source
	main   view
	err    error // the first reason to give up

	tables      map[string]*table
	unconverted map[*entry]bool
	existing    []*directoryv1.Object // of the organisation, without those of an earlier conversion
	servers     int                   // that the organisation has already
	host        string                // myhostname
	origin      string                // myorigin
	classes     classes
	listeners   []*listener
	filters     []*contentFilter
	router      router
	rules       []rule
	logins      logins
	tags        tagTraits

	transports map[string]hostusers.Transport // of postroad-local
	virtuals   map[*service]string            // the LMTP address of each service that runs virtual(8)

	fillsMailboxes  bool // Postfix's local program stores some mail itself
	hasLocalDomains bool // Postfix's local program gets the mail of a domain, even if it passes all of it on
}

// Convert reads an archive of [Collect], Postfix's configuration folder, or a file with the output of postconf. It returns
// a [*convert.OpenRelayError] if that Postfix relays for strangers.
func Convert(path string, target convert.Target) (*convert.Result, error) {
	s, err := readSource(path)
	if err != nil {
		return nil, err
	}
	return s.convert(target)
}

func (s *source) convert(target convert.Target) (_ *convert.Result, err error) {
	c := &converter{source: s, tables: map[string]*table{}, unconverted: map[*entry]bool{}}
	c.main = view{converter: c}
	c.logins = logins{accounts: map[string]*account{}, senders: map[string][]string{}}
	c.transports = map[string]hostusers.Transport{}
	c.virtuals = map[*service]string{}
	c.host = strings.ToLower(c.main.get("myhostname"))
	if strings.HasPrefix(c.host, "/") {
		return nil, fmt.Errorf("myhostname is the file %s, but Debian's Postfix reads only myorigin from a file and does not start with this; "+
			"write the full name of the Postfix host", c.main.get("myhostname"))
	} else if c.err == nil && !isDomain(c.host) {
		return nil, fmt.Errorf("myhostname is %q, which is no host name; write the full name of the Postfix host", c.host)
	}
	if c.Result, err = convert.New("Postfix", c.host, target); err != nil {
		return nil, err
	}
	c.readExisting(target)
	c.readNames()
	c.readClasses()
	c.convertListeners()
	c.convertSizeLimit()
	c.findFilters()
	c.convertLocalMilters()
	c.convertSending()
	c.convertCompletion()
	c.convertRemoteDomain()
	c.convertCanonical()
	c.convertCleanups()
	c.hideClientSessions()
	c.convertRelocated()
	c.convertCopies()
	c.convertNotices()
	c.convertRoutes()
	c.convertRecipients()
	c.convertAccounts()
	c.convertFilters()
	c.keepSenderChecks()
	c.addRules()
	c.noteCertificates()
	c.noteOldTLS()
	c.noteLocalSenders()
	c.reportSoftBounce()
	c.accountForRest()
	c.noteDifferences()
	if c.err != nil {
		return nil, c.err
	}
	return c.Result, nil
}

func (c *converter) fail(err error) { c.err = cmp.Or(c.err, err) }

func (c *converter) readNames() {
	if c.main.setting("myhostname") == nil && !c.source.collected {
		c.main.notPossible("myhostname", "Postfix takes its name from the host, so the files do not have it. The name "+c.host+" stands in for it.",
			c.source.missingFile())
	} else if c.servers > 0 {
		c.NotNeeded("myhostname", "The server keeps its own name. Set fqdn of the virtual servers if it should greet as "+c.host+".")
	} else {
		c.main.converted("myhostname", "fqdn")
	}
	c.origin = c.main.get("myorigin")
	if strings.HasPrefix(c.origin, "/") { // Debian's Postfix reads the name from a file
		file, err := c.open(c.origin)
		if lines, _ := logicalLines(file); len(lines) > 0 {
			c.origin = lines[0].text
		} else {
			c.origin = c.host
			c.main.notPossible("myorigin",
				fmt.Sprintf("The file with the name cannot be read: %v. Addresses without a domain get @%s.", cmp.Or(err, errEmpty), c.host),
				c.source.missingFile())
		}
	}
	if c.origin = strings.ToLower(c.origin); !isDomain(c.origin) {
		c.fail(fmt.Errorf("myorigin is %q, which is no domain; correct it", c.origin))
	}
}

// skip reports an entry of a table that is left out.
func (c *converter) skip(e *entry, consequence, cure string) {
	c.unconverted[e] = true
	c.NotPossible(e.where, consequence, cure)
}

// rule is a MailRule that has no name yet, because names decide the order of rules.
type rule struct {
	name, origin string
	spec         *directoryv1.MailRule
}

// rule keeps a rule for the messages that match. It reports the setting and returns false if the
// condition is more than a rule can hold.
func (c *converter) rule(name, setting string, match condition, spec *directoryv1.MailRule) bool {
	if match == never {
		return true
	}
	spec.Match = match.text
	if match == always && spec.Action != actionRewrite && spec.Action != actionJournal {
		spec.Match = compare(filter.Recipient, filter.Like, "*").text
	}
	if _, err := filter.Parse(filter.Messages, spec.Match); err != nil && spec.Match != "" {
		c.NotPossible(setting,
			"A rule was left out, because its condition has more exceptions than a rule can hold. Mail that it stopped or changed now passes.",
			"Shorten the tables, or let a milter make this decision.")
		return false
	}
	c.rules = append(c.rules, rule{name, "From " + setting + ".", spec})
	return true
}

const (
	actionRefuse   = directoryv1.MailRuleAction_MAIL_RULE_ACTION_REFUSE
	actionBounce   = directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE
	actionDiscard  = directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD
	actionHold     = directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD
	actionRedirect = directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT
	actionJournal  = directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL
	actionRewrite  = directoryv1.MailRuleAction_MAIL_RULE_ACTION_REWRITE
)

// addRules numbers the rules. Rewrite rules keep the order of Postfix's steps. Among the others the
// first match wins, so the action that prevails in Postfix comes first.
func (c *converter) addRules() {
	order := []directoryv1.MailRuleAction{actionRefuse, actionDiscard, actionBounce, actionHold, actionRedirect, actionJournal, actionRewrite}
	slices.SortStableFunc(c.rules, func(a, b rule) int { return slices.Index(order, a.spec.Action) - slices.Index(order, b.spec.Action) })
	width := len(fmt.Sprint(len(c.rules)))
	for i, r := range c.rules {
		c.Add(fmt.Sprintf("%0*d0-%s", width, i+1, strings.ReplaceAll(r.name, "_", "-")), r.origin, r.spec)
	}
}
