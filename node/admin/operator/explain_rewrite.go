package operator

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/outbound/report"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// entrance is how the message of a question comes into the organisation, and what rewrite rules
// make of it.
type entrance struct {
	conf   *directory.Configuration
	server string
	rules  rewrite.Set

	servers   []directory.VirtualServer // that the client may reach
	client    netip.Addr                // zero: the question leaves it open
	given     []filter.Field            // of the client, its HELO, account and virtual server
	submitter string                    // "": the question leaves it open
	anybody   bool                      // the question gives no sender
	// header has only From and To, which are taken to hold the addresses of the envelope.
	header header.Fields
	// from and to are the addresses before the arrival rules.
	from, to mail.Address
	// written is the sender before completeAddresses.
	written mail.Address
	// atOwnAddress says that client is an address of the node's container.
	atOwnAddress bool
}

// newEntrance puts the client, account and virtual server of a request into the envelope of its question.
// isOwn recognises the addresses of the node's container.
func newEntrance(conf *directory.Configuration, server string, isOwn func(netip.Addr) bool, req *topologyv1.ExplainRequest,
	q *categorize.Question) (*entrance, error) {
	e := &entrance{conf: conf, server: server, anybody: q.Anybody}
	env := &q.Envelope
	if req.GetAt() == nil { // the history does not keep rules
		e.rules = conf.Rewrites()
	}
	if env.System && req.GetClient()+req.GetAccount()+req.GetVirtualServer() != "" {
		return nil, errors.New("system: a message that Postroad creates has no client, account or virtual server; leave them out")
	}
	if req.GetLocal() {
		if env.System || req.GetClient()+req.GetHelo()+req.GetAccount()+req.GetVirtualServer() != "" {
			return nil, errors.New("local: a program on the server has no client, HELO, account or virtual server, and is not the system; leave them out")
		}
		env.Local = true
		e.submitter = env.Submitter()
		e.given = []filter.Field{filter.Client, filter.Account, filter.VirtualServer}
		return e, nil
	}
	servers := conf.VirtualServersOf(server)
	if name := req.GetVirtualServer(); name != "" {
		v, err := listenerNamed(conf, server, name)
		if err != nil {
			return nil, err
		}
		servers = []directory.VirtualServer{v}
	} else if ip, err := netip.ParseAddr(strings.Trim(req.GetClient(), "[]")); err == nil {
		if reached := directory.ReachedBy(servers, ip); len(reached) > 0 { // otherwise each says that it refuses the client
			servers = reached
		}
	}
	e.servers = servers
	if req.GetVirtualServer() != "" || req.GetClient() != "" && len(servers) == 1 {
		env.VirtualServer = servers[0].GUID
		e.given = append(e.given, filter.VirtualServer)
	}
	if text := req.GetClient(); text != "" {
		ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
		if err != nil {
			return nil, fmt.Errorf("client: is %q, must be one IP address, such as 10.20.4.11", text)
		}
		e.client = ip.Unmap()
		e.atOwnAddress = isOwn(ip)
		env.ClientHost = e.client.String()
		e.given = append(e.given, filter.Client)
		if trusted, known := trusts(conf, servers, ip, e.atOwnAddress); known && !env.Local {
			env.Trusted = trusted
			if kind := scannerOf(servers); trusted && kind != 0 && req.GetAccount() == "" {
				env.Scanned, env.Resolved = true, true
				env.Trusted = kind == directoryv1.Scanner_SCANNER_OUTBOUND
			}
			e.submitter = env.Submitter()
			e.given = append(e.given, filter.Account)
		}
	}
	if req.GetAccount() != "" {
		env.Account = req.GetAccount()
		env.Local = false
		e.submitter = env.Submitter()
		e.given = append(e.given, filter.Account)
	}
	if req.GetHelo() != "" {
		e.given = append(e.given, filter.Helo)
	}
	q.Trusted = e.submitter == ""
	return e, nil
}

// trusts says whether a client may relay. known is false unless all the virtual servers agree.
func trusts(conf *directory.Configuration, servers []directory.VirtualServer, ip netip.Addr, isOwn bool) (trusted, known bool) {
	servers = withoutSignIn(servers)
	for i, v := range servers {
		is, sure := vserver.Trusts(conf, v, ip, isOwn)
		if !sure || i > 0 && is != trusted {
			return false, false
		}
		trusted = is
	}
	return trusted, len(servers) > 0
}

// scannerOf says which kind of scanner the trusted clients are. It is zero unless all the virtual servers agree.
func scannerOf(servers []directory.VirtualServer) directoryv1.Scanner {
	servers = withoutSignIn(servers)
	kind := servers[0].Spec.GetRelay().GetScanner()
	if slices.ContainsFunc(servers, func(v directory.VirtualServer) bool { return v.Spec.GetRelay().GetScanner() != kind }) {
		return 0
	}
	return kind
}

// withoutSignIn returns the virtual servers that count for a client that has not signed in. One that demands a
// sign-in takes no mail from such a client, so it counts only if there is no other.
func withoutSignIn(servers []directory.VirtualServer) []directory.VirtualServer {
	demandsSignIn := func(v directory.VirtualServer) bool { return v.Spec.GetAuthentication().GetRequired() }
	if open := slices.DeleteFunc(slices.Clone(servers), demandsSignIn); len(open) > 0 {
		return open
	}
	return servers
}

// tell closes the fields that the entrance gives.
func (e *entrance) tell(w *ruleWatch) {
	w.open = slices.DeleteFunc(w.open, func(f filter.Field) bool { return slices.Contains(e.given, f) })
	if e.submitter != "" {
		w.submitters = []string{e.submitter}
	}
}

// message describes the question for the rewrite rules. A client that it leaves open is taken to be trusted.
func (e *entrance) message(env *mail.Envelope, to mail.Address) rewrite.Message {
	assumed := *env
	assumed.Trusted = env.Trusted || e.submitter == ""
	m := vserver.Rewritable(e.conf, e.server, &assumed, []mail.Address{to}, e.header)
	m.Unknown = []filter.Field{filter.Header, filter.MessageID}
	if !env.System {
		m.Unknown = append(m.Unknown, filter.Client, filter.VirtualServer, filter.Authentication)
	}
	if !env.System && e.submitter == "" {
		m.Unknown = append(m.Unknown, filter.Submitter, filter.Account)
	}
	if e.anybody {
		m.Unknown = append(m.Unknown, filter.Sender)
	}
	if env.Size == 0 {
		m.Unknown = append(m.Unknown, filter.Size)
	}
	m.Unknown = slices.DeleteFunc(m.Unknown, func(f filter.Field) bool { return slices.Contains(e.given, f) })
	return m
}

// isOwnClientWith says whether the client is a user or may relay, and all virtual servers that it may use have a setting.
func (e *entrance) isOwnClientWith(env *mail.Envelope, has func(*directoryv1.VirtualServer) bool) bool {
	servers := e.servers
	if !env.Authenticated() {
		servers = withoutSignIn(servers)
	}
	isOwnClient := !env.System && (env.Ours() || env.Scanned || e.submitter == "")
	return isOwnClient && len(servers) > 0 && !slices.ContainsFunc(servers, func(v directory.VirtualServer) bool { return !has(v.Spec) })
}

// complete applies completeAddresses to the question. It returns the recipient, and what it has done in words.
func (e *entrance) complete(env *mail.Envelope, address string, lookup func(string) (*directory.Object, bool, error)) (_ string, lines []string) {
	e.written = env.From
	completes := func(v *directoryv1.VirtualServer) bool {
		isScanner := !env.Authenticated() && v.GetRelay().GetScanner() != 0
		return v.GetCompleteAddresses() && !isScanner
	}
	if !e.isOwnClientWith(env, completes) {
		return address, nil
	}
	env.From.Domain = e.conf.HostDomain(e.server, env.From.Domain)
	if env.From != e.written {
		lines = append(lines, fmt.Sprintf("completeAddresses changes the sender %s to %s", e.written, env.From))
	}
	if to, err := mail.ParseAddress(address); err == nil {
		if complete := e.conf.HostRecipient(e.server, to, lookup); complete != to {
			address = complete.String()
			lines = append(lines, fmt.Sprintf("completeAddresses changes the recipient %s to %s", to, complete))
		}
	}
	return address, lines
}

// usePrimary applies senderPolicy.usePrimaryAddress to the question, and returns what it has done in words.
func (e *entrance) usePrimary(env *mail.Envelope, to string, dir vserver.Directory) []string {
	if !e.isOwnClientWith(env, func(v *directoryv1.VirtualServer) bool { return v.GetSenderPolicy().GetUsePrimaryAddress() }) {
		return nil
	}
	alias := env.From
	env.From, _ = vserver.PrimaryOf(dir, alias, !mail.IsASCII(alias.String()+to)) // The dialogue reports a failed lookup.
	if env.From == alias {
		return nil
	}
	return []string{fmt.Sprintf("usePrimaryAddress changes the sender %s to %s", alias, env.From)}
}

// arrive applies the arrival rules to the question. It returns the address to resolve, and what it
// has done in the form of the API and in words.
func (e *entrance) arrive(env *mail.Envelope, address string) (string, []*topologyv1.Rewriting, []string) {
	to, _ := mail.ParseAddress(address) // zero for other types of address, which no rule replaces
	e.from = env.From
	e.to = to
	postmaster, _ := categorize.Postmaster(e.conf)
	if author := cmp.Or(report.From(e.conf), postmaster); env.System && !author.IsZero() {
		e.header = header.Fields{header.RawField("From: <" + author.String() + ">\r\n")}
	} else if !env.Null() {
		e.header = header.Fields{header.RawField("From: <" + env.From.String() + ">\r\n")}
	}
	if e.header != nil && !to.IsZero() {
		e.header = append(e.header, header.RawField("To: <"+to.String()+">\r\n"))
	}
	if env.System || env.Scanned {
		return address, nil, nil
	}
	m := e.message(env, to)
	res := e.rules.Apply(rewrite.Arrival, m)
	list, lines := e.describe(res, m, "at arrival, ")
	env.Recipients = []mail.Recipient{{Address: to}}
	res.ApplyTo(env, m)
	e.header = res.Header
	if a := res.Recipients[0]; a != to {
		address = a.String()
	}
	return address, list, lines
}

// bySMTP says whether the question is about a client of a virtual server.
func (e *entrance) bySMTP() bool { return len(e.given) > 0 && e.submitter != "local" }

// asWritten gives a recipient's message the addresses that the client names, which refuse rules judge.
func (e *entrance) asWritten(it queue.Item) queue.Item {
	written := *it.Envelope
	written.From = e.from
	it.Envelope = &written
	it.Target = mail.Target{Address: e.to}
	it.Recipients = []string{e.to.String()}
	return it
}

// depart adds to a route what the departure rules do, here or on the server that hands the mail over.
func (e *entrance) depart(env *mail.Envelope, t mail.Target, hop mail.Hop, r *topologyv1.Route) {
	leaves := simulate.Departs(e.conf, &hop)
	leavesLater := r.GetResult() == "node" && t.Destination.Place == mail.PlaceForeign
	if f := e.conf.FormatFor(t.Address.Domain); f.Spec.GetUnpackTnef() && (leaves || leavesLater) {
		r.Reasons = append(r.Reasons, fmt.Sprintf("at departure, MessageFormat/%s unpacks a winmail.dat into ordinary attachments", f.Name))
	}
	if !e.rules.Has(rewrite.Departure) {
		return
	}
	m := e.message(env, t.Address)
	when := "at departure, "
	var lines []string
	switch {
	case leavesLater:
		m.Unknown = append(m.Unknown, filter.Node)
		when = "at departure from a later server, "
		if i := slices.IndexFunc(r.GetCandidates(), (*topologyv1.Candidate).GetChosen); i >= 0 {
			m.Connector = r.GetCandidates()[i].GetConnector()
		}
	case !leaves:
		return
	default:
		m.Connector = hop.ConnectorName
		if simulate.Masquerade(e.conf, &hop, &m) {
			lines = append(lines, fmt.Sprintf("%smasqueradeDomain changes %s to %s", when, env.From, m.Sender))
		}
	}
	hop.ConnectorName = m.Connector
	m.NeedsSender = !e.anybody && e.conf.RefusesEmptySender(hop, m.Recipients)
	list, more := e.describe(e.rules.Apply(rewrite.Departure, m), m, when)
	r.Rewritings = list
	r.Reasons = slices.Concat(r.Reasons, lines, more)
}

// describe gives the steps of the rules in the form of the API and in words. The question has no
// real header, so the edits of header fields are told as the rule has them.
func (e *entrance) describe(res rewrite.Result, m rewrite.Message, when string) (list []*topologyv1.Rewriting, lines []string) {
	say := func(format string, args ...any) { lines = append(lines, when+fmt.Sprintf(format, args...)) }
	for _, rule := range res.Applied {
		before := len(lines)
		for _, s := range res.Steps {
			if s.Rule != rule.Name || !s.OfTable() && s.Withheld == "" {
				continue
			}
			say("%s", s)
			if s.Edit == "" && s.Withheld == "" {
				list = append(list, &topologyv1.Rewriting{Rule: s.Rule, Field: s.Field, Old: s.Old.String(), New: s.New.String()})
			}
		}
		if rule.Policy != nil {
			say("%s %s", rewrite.Title(rule.Name), rule.Policy)
		} else if e.anybody && rule.ChangesSender() {
			say("rule %s may rewrite the sender, which was not given", rule.Name)
		}
		for _, edit := range rule.Edits() {
			say("rule %s %s", rule.Name, edit)
		}
		if len(lines) == before {
			say("rule %s matches, but replaces none of these addresses", rule.Name)
		}
	}
	for _, s := range res.Steps { // A rule for reports lends its address to mail from the empty sender.
		if !slices.ContainsFunc(res.Applied, func(r *rewrite.Rule) bool { return r.Name == s.Rule }) {
			say("%s", s)
		}
	}
	if !m.Envelope.System {
		res.Open = slices.DeleteFunc(res.Open, (*rewrite.Rule).OnlyForReports)
	}
	if !res.ReportsTo.IsZero() && !m.Envelope.System && m.Envelope.ReportsTo.IsZero() { // that of arrival counts first
		lines = append(lines, "bounces and delay notices go to "+res.ReportsTo.String()+" with only the header, and to a sender in your domains")
	}
	for _, rule := range res.Open[:min(len(res.Open), maxEffects)] {
		say("%s", openRule(rule, m.Unknown))
	}
	if left := len(res.Open) - maxEffects; left > 0 {
		say("%d more rules may rewrite it; `postroadctl get MailRule` lists all", left)
	}
	return list, lines
}

// hasRulesFor says whether any mail rule may match system mail, or else ordinary mail.
func hasRulesFor(conf *directory.Configuration, system bool) bool {
	rules := len(conf.MailRules())
	for _, r := range conf.Rewrites() {
		if !system && r.Policy == nil && r.OnlyForReports() {
			rules--
		}
	}
	return rules > 0
}

// openRule says on what it depends whether a rule applies.
func openRule(rule *rewrite.Rule, unknown []filter.Field) string {
	var missing []string
	for _, c := range rule.Match.Comparisons() {
		if name := strings.TrimSuffix(c.Field.String()+"."+c.Name, "."); slices.Contains(unknown, c.Field) && !slices.Contains(missing, name) {
			missing = append(missing, name)
		}
	}
	if missing == nil {
		return fmt.Sprintf("rule %s rewrites it if that server is %s", rule.Name, strings.Join(rule.Servers, " or "))
	}
	return fmt.Sprintf("rule %s rewrites it if %s; not given: %s", rule.Name, rule.Match, strings.Join(missing, ", "))
}

// listenerNamed finds a virtual server as the server runs it, or else as another server does.
func listenerNamed(conf *directory.Configuration, server, name string) (directory.VirtualServer, error) {
	for _, v := range slices.Concat(conf.VirtualServersOf(server), conf.VirtualServers()) {
		if v.Name == name {
			return v, nil
		}
	}
	if v, ok := conf.VirtualServer(name); ok {
		return v, fmt.Errorf("virtual server: %s covers no server of routing group %s; name another one", name, v.Spec.GetRoutingGroup())
	}
	return directory.VirtualServer{}, fmt.Errorf("virtual server: none is called %q; `postroadctl get VirtualServer` lists them", name)
}
