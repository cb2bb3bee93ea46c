package setup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/idna"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// The two types of a first host.
const (
	TypeInternet = "internet"
	TypeRelay    = "relay"
)

// Answers describe a new organisation. Each field is a flag of `postroad init`.
type Answers struct {
	Domain        string `json:"domain"`
	Hostname      string `json:"hostname"`
	Address       string `json:"address,omitempty"`
	Type          string `json:"type"`
	SmartHost     string `json:"smartHost,omitempty"`
	RelayNetworks string `json:"relayNetworks,omitempty"`
	Admin         string `json:"admin"`
	Organization  string `json:"organization"`
	Server        string `json:"server"`
	Group         string `json:"group"`
	// ACME is "yes" if the user has agreed to the terms of the authority at ACMEURL, and else empty.
	ACME    string `json:"acme,omitempty"`
	ACMEURL string `json:"acmeUrl,omitempty"`
	// Channel is the type of the first channel for notices, or empty.
	Channel   string `json:"channel,omitempty"`
	ChannelTo string `json:"channelTo,omitempty"`
	// ChannelURLFile is read and copied. The URL is a secret, so it is not stored with the answers.
	ChannelURLFile string `json:"-"`
	channelURL     string
	// RepairsLineEnds is no flag. It is false on a host that was set up without that setting, so that
	// its answers still describe the objects that were made from them.
	RepairsLineEnds bool `json:"repairsLineEnds,omitempty"`
	// EveryHostSends is no flag either. It is false on a host whose connector names that host as its bridgehead.
	EveryHostSends bool `json:"everyHostSends,omitempty"`
	// GroupListens is no flag either. It is false on a host whose virtual servers name that host, and not its routing group.
	GroupListens bool `json:"groupListens,omitempty"`
	// CompletesAddresses is no flag either. It is false on a relay that was set up without that setting.
	CompletesAddresses bool `json:"completesAddresses,omitempty"`
	// ReservesQuota and SparesSigned are no flags either. They are false on a relay that was set up without those settings.
	ReservesQuota bool `json:"reservesQuota,omitempty"`
	SparesSigned  bool `json:"sparesSigned,omitempty"`
	// Forwards is no flag either. It is false in an organisation that was founded without the setting forwarding.
	Forwards bool `json:"forwards,omitempty"`
	// BouncesFromPostmaster is no flag either. It is false on a host whose bounces come from the administrator's address.
	BouncesFromPostmaster bool `json:"bouncesFromPostmaster,omitempty"`
	// RemovesOmitted is no flag either. It is false in a container whose relay networks, smart host, channel and ACME stay when their variables are left out.
	RemovesOmitted bool `json:"removesOmitted,omitempty"`
	// LaterIdentity and LaterChannel say that the sign-in or the channel has changed since the first run, and so has the name of its copy.
	LaterIdentity bool `json:"laterIdentity,omitempty"`
	LaterChannel  bool `json:"laterChannel,omitempty"`
	// FirstAdmin is the Admin of the first run, if that has changed since.
	FirstAdmin string `json:"firstAdmin,omitempty"`
	// Typed says that the answers come from the dialogue, so that the flags of a later start do not describe the whole host.
	Typed bool `json:"typed,omitempty"`

	// Provider is the name of a connector preset.
	Provider         string `json:"provider,omitempty"`
	Sender           string `json:"sender,omitempty"`
	ProviderUser     string `json:"providerUser,omitempty"`
	ProviderTenant   string `json:"providerTenant,omitempty"`
	ProviderClientID string `json:"providerClientId,omitempty"`
	ProviderRegion   string `json:"providerRegion,omitempty"`
	// ProviderSecretFile is read and copied. Only the kind of its secret is stored, and is empty if there is none.
	ProviderSecretFile string `json:"-"`
	SecretKind         string `json:"secretKind,omitempty"`
	providerSecret     string
	// restatesProvider says that a person has given the secret for the provider of the flags, so the connector must lead there.
	restatesProvider bool
	// secretsInPlace says that the objects name ChannelURLFile and ProviderSecretFile, and not their copies.
	secretsInPlace bool
}

// AwaitsProvider says whether the host is a relay without a provider or a smart host. Its organisation file has no
// connector, so that applying the file cannot undo the provider's. It gets no DKIM key, because the
// provider signs.
func (a Answers) AwaitsProvider() bool { return a.Type == TypeRelay && a.Provider+a.SmartHost == "" }

// none is the answer that stands for no value.
const none = "none"

// question is one field of the answers.
type question struct {
	flag  string
	value *string
	// text is empty for a field that is never asked for.
	text string
	// source names the thing in which the user finds the answer, if the earlier answers tell. It may be nil.
	source func() string
	// usual gives the answer that Enter stands for.
	usual    func() string
	optional bool
	// asked says whether the earlier answers call for the question, and needed whether they make an optional answer necessary. Both may be nil.
	asked, needed func() bool
	// lacking says what a missing answer should have been, where the flag's name does not.
	lacking string
	// check returns the answer as it is stored.
	check func(string) (string, error)
}

// questions are in the order in which they are asked: a later one may depend on an earlier answer.
func (a *Answers) questions() []question {
	return slices.Concat(a.hostQuestions(), a.providerQuestions(), a.laterQuestions())
}

func (a *Answers) hostQuestions() []question {
	return []question{
		{flag: "domain", value: &a.Domain, text: "Your mail domain, such as example.com", check: domainName},
		{flag: "hostname", value: &a.Hostname, text: "The full name of this host in DNS", usual: a.ownName, check: a.checkHostname},
		{flag: "address", value: &a.Address, optional: true, check: checkAddress},
		{flag: "type", value: &a.Type, text: "Does this host exchange mail with the Internet (internet), or relay mail inside your network (relay)?",
			usual: a.usualType, asked: func() bool { return a.Provider == "" }, check: checkType},
	}
}

func (a *Answers) usualType() string {
	if a.Provider != "" && a.Provider != none {
		return TypeRelay
	}
	return TypeInternet
}

func (a *Answers) laterQuestions() []question {
	// An Internet host rarely has relay clients. A relay rarely has a second site, and an authority rarely reaches it. The flags are enough there.
	relay := func() bool { return a.Type == TypeRelay }
	internet := func() bool { return a.Type != TypeRelay }
	return []question{
		{flag: "relay-networks", value: &a.RelayNetworks, text: "The networks that may relay without a password, such as 10.1.0.0/16",
			optional: true, asked: relay, check: checkNetworks},
		{flag: "admin", value: &a.Admin, text: "The user name of the first administrator",
			usual: func() string { return os.Getenv("SUDO_USER") }, check: plainName},
		{flag: "acme-agree-to-terms", value: &a.ACME, text: a.acmeQuestion(), usual: func() string { return "no" }, asked: internet, check: yesOrEmpty},
		{flag: "acme-url", value: &a.ACMEURL, optional: true, check: a.checkACMEURL},
		{flag: "organization", value: &a.Organization, usual: func() string { return firstLabel(a.Domain) }, check: label},
		{flag: "name", value: &a.Server, usual: func() string { return firstLabel(a.Hostname) }, check: label},
		{flag: "group", value: &a.Group, text: "The name of this host's site, such as paris", usual: func() string { return "office" },
			asked: internet, check: label},
		{flag: "channel", value: &a.Channel, text: "The channel for alerts: " + channelTypes, optional: true, check: checkChannel},
		{flag: "channel-to", value: &a.ChannelTo, optional: true, check: a.checkChannelTo},
	}
}

// complete checks the answers that flags gave, and asks for the others. Without a terminal, the usual answers hold.
func (p prompter) complete(ctx context.Context, a *Answers) error {
	var terminal *bufio.Scanner
	// A script that gives the required flags is not asked for the rest, even at a terminal.
	lacksRequired := a.Domain == "" || a.Hostname == "" || a.Admin == ""
	if p.terminal != nil && lacksRequired {
		terminal = bufio.NewScanner(p.terminal)
	}
	a.Typed = terminal != nil
	if err := p.askAll(ctx, terminal, slices.Concat(a.hostQuestions(), a.providerQuestions())); err != nil {
		return err
	}
	if terminal != nil && a.needsSecret() && a.ProviderSecretFile == "" && a.checkProviderFlags() == nil {
		if err := p.askProviderSecret(ctx, terminal, a); err != nil {
			return err
		}
	}
	if err := a.completeSecret(); err != nil {
		return err
	}
	if err := p.askAll(ctx, terminal, a.laterQuestions()); err != nil {
		return err
	}
	if err := p.completeChannel(ctx, terminal, a); err != nil {
		return err
	}
	if terminal == nil || a.Address != "" || resolves(ctx, a.Hostname) == nil {
		return nil
	}
	p.say("%s is neither in DNS nor in /etc/hosts. If the name is wrong, press Ctrl-C.", a.Hostname)
	return p.ask(ctx, terminal, question{flag: "address", value: &a.Address, text: "The IP address of this host", usual: ownAddress, check: checkAddress})
}

// askAll asks the questions that no flag has answered, and checks the flags. terminal may be nil.
func (p prompter) askAll(ctx context.Context, terminal *bufio.Scanner, questions []question) (err error) {
	for _, q := range questions {
		wanted := q.text != "" && (q.asked == nil || q.asked())
		if *q.value == "" && terminal != nil && wanted {
			err = p.ask(ctx, terminal, q)
		} else {
			err = takeAll(q)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeAll checks the answers that flags have given.
func takeAll(questions ...question) error {
	for _, q := range questions {
		if err := q.take(*q.value); err != nil {
			return fmt.Errorf("--%s: %w", q.flag, err)
		}
	}
	return nil
}

func (q question) mayBeEmpty() bool { return q.optional && (q.needed == nil || !q.needed()) }

// take checks and stores an answer.
func (q question) take(answer string) (err error) {
	answer = strings.TrimSpace(answer)
	if answer == "" && q.usual != nil {
		answer = q.usual()
	}
	if answer == none && q.optional {
		answer = ""
	}
	switch stray := syntax.Stray(answer); {
	case answer == "" && q.mayBeEmpty():
		*q.value = ""
		return nil
	case answer == "" && q.lacking != "":
		return errors.New("a value is required: " + q.lacking)
	case answer == "":
		return errors.New("a value is required")
	case stray != "":
		return fmt.Errorf("%s has %s; type it again", q.quote(answer), stray)
	}
	stored, err := q.check(answer)
	if err != nil {
		return fmt.Errorf("%s %w", q.quote(answer), err)
	}
	*q.value = stored
	return nil
}

// quote returns a refused answer as an error may repeat it. In a container, that error goes into the log.
func (q question) quote(answer string) string {
	mayHoldPassword := q.flag == "smart-host" && directory.MayHoldPassword(answer)
	mayHoldToken := q.flag == "channel" && strings.Contains(answer, "/")
	mayBeSecret := q.flag == secretFlag && !looksLikePath(answer) || q.flag == "provider-client-id"
	if mayHoldPassword || mayHoldToken || mayBeSecret {
		return secret.Withheld
	}
	return secret.Quote(answer)
}

// agrees refuses a flag that contradicts the answers of an earlier run.
func (a Answers) agrees(earlier Answers) error {
	now := a.questions()
	before := earlier.questions()
	for i, q := range now {
		if *q.value == "" {
			*q.value = *before[i].value
		} else if err := q.take(*q.value); err != nil {
			return fmt.Errorf("--%s: %w\nAn earlier run has set this host up, and nothing is overwritten; %s", q.flag, err, earlier.howToChange(q.flag))
		}
		if *q.value != *before[i].value {
			return fmt.Errorf("--%s %s: an earlier run has set this host up with %s, and nothing is overwritten; %s",
				q.flag, *q.value, cmp.Or(*before[i].value, "none"), earlier.howToChange(q.flag))
		}
	}
	return nil
}

// howToChange is the fix for a flag that init refuses on a host with these answers.
func (a Answers) howToChange(flag string) string {
	if why := a.whyFixed(flag); why != "" {
		return "leave the flag out. The setting cannot change, because " + why
	}
	return "leave the flag out, and change the setting with 'postroad reconfigure' when the host runs"
}

// ownName guesses the full name of this host.
func (a *Answers) ownName() string {
	name, _ := os.Hostname()
	if name != "" && !strings.Contains(name, ".") {
		name += "." + a.Domain
	}
	name, _ = a.checkHostname(name)
	return name
}

func firstLabel(name string) string {
	first, _, _ := strings.Cut(name, ".")
	return first
}

var (
	labelForm = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	guidForm  = lazyregexp.New(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
	nameForm  = lazyregexp.New(`^[a-z0-9]+([._-][a-z0-9]+)*$`)
)

func label(s string) (string, error) {
	if s = strings.ToLower(s); !labelForm().MatchString(s) {
		return "", errors.New("must be at most 63 letters, digits and hyphens")
	}
	return s, nil
}

// plainName checks a name that is also the part of an address before the @.
func plainName(s string) (string, error) {
	if s = strings.ToLower(s); !nameForm().MatchString(s) || len(s) > 64 {
		return "", errors.New("must be a user name such as ada or ada.lovelace, without @ and domain")
	}
	return s, nil
}

func hostName(s string) (string, bool) {
	s, err := idna.Lookup.ToASCII(strings.TrimSuffix(s, "."))
	_, notAddress := netip.ParseAddr(s)
	return s, err == nil && notAddress != nil && len(s) <= 253 &&
		!slices.ContainsFunc(strings.Split(s, "."), func(l string) bool { return !labelForm().MatchString(l) })
}

func domainName(s string) (string, error) {
	s, ok := hostName(s)
	if !ok || !strings.Contains(s, ".") {
		return "", errors.New("must be a full name in DNS, such as example.com or mail.example.com")
	}
	return s, nil
}

func (a *Answers) checkHostname(s string) (string, error) {
	s, err := domainName(s)
	if err == nil && s == a.Domain {
		return "", fmt.Errorf("must differ from the mail domain; give the host a name of its own, such as mail.%s", a.Domain)
	}
	return s, err
}

func checkType(s string) (string, error) {
	if s = strings.ToLower(s); s != TypeInternet && s != TypeRelay {
		return "", fmt.Errorf("must be %s or %s", TypeInternet, TypeRelay)
	}
	return s, nil
}

func checkAddress(s string) (string, error) {
	at, err := netip.ParseAddr(s)
	if err != nil || at.Zone() != "" || at.IsUnspecified() || at.IsMulticast() {
		return "", errors.New("must be an IP address of this host, such as 192.0.2.1")
	}
	return at.Unmap().String(), nil
}

// checkSmartHost stores the host in brackets, so that its MX records are not looked up.
func (a *Answers) checkSmartHost(s string) (string, error) {
	host, port, ok := splitSmartHost(s)
	switch {
	case !ok:
		return "", errors.New("must be HOST or HOST:PORT, such as smtp.example.net:587")
	case host == a.Hostname && port == 25:
		return "", errors.New("is this host itself; name the mail server to which this host relays")
	case port == 25 && isGraphHost(host):
		port = 443
	}
	return fmt.Sprintf("[%s]:%d", host, port), nil
}

func checkNetworks(s string) (string, error) {
	entries, err := directory.SplitNetworks(s)
	if err != nil {
		return "", err
	}
	var all []string
	for _, text := range entries {
		network, err := directory.ParseNetwork(text)
		switch {
		case err != nil:
			return "", errors.New("must be IP addresses, networks or ranges, separated by commas, such as 10.1.0.0/16,192.0.2.7,10.2.0.10-10.2.0.20")
		case network.Bits() < 7:
			return "", errors.New("would let much of the Internet relay; list only networks that you control")
		}
		all = append(all, network.Masked().String())
	}
	return strings.Join(all, ", "), nil
}
