package setup

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// memory is a store that has the rules of etcd's directory.
type memory struct {
	store
	objects map[directory.Key]*directoryv1.Object
	// failsBefore and failsAfter let the next transaction end with an error, before or after it is made.
	failsBefore, failsAfter bool
}

func (*memory) Close() error { return nil }

func (m *memory) Get(_ context.Context, kind, name string) (*directoryv1.Object, error) {
	if o := m.objects[directory.Key{Kind: kind, Name: name}]; o != nil {
		return proto.CloneOf(o), nil
	}
	return nil, directory.ErrNotFound
}

func (m *memory) Read(_ context.Context, kind string, _ int64, fn func([]*directoryv1.Object, int64) error) (int64, error) {
	var page []*directoryv1.Object
	for key, o := range m.objects {
		if key.Kind == kind {
			page = append(page, o)
		}
	}
	return 0, fn(page, 0)
}

func (m *memory) ApplyAndDelete(_ context.Context, objs, unwanted []*directoryv1.Object, dryRun bool) (changes []directory.Change, err error) {
	next := map[directory.Key]*directoryv1.Object{}
	maps.Copy(next, m.objects)
	for _, o := range objs {
		ch, err := directory.Merge(o, m.objects[directory.KeyOf(o)])
		if err != nil {
			return nil, err
		}
		next[ch.Key()] = ch.After
		changes = append(changes, ch)
	}
	for _, o := range unwanted {
		delete(next, directory.KeyOf(o))
	}
	if err := directory.Invalid(directory.Validate(slices.Collect(maps.Values(next)))); err != nil || dryRun {
		return changes, err
	}
	if !m.failsBefore {
		m.objects = next
	}
	if m.failsBefore || m.failsAfter {
		return nil, directory.ErrUnavailable
	}
	return changes, nil
}

func (m *memory) patch(kind, name string, texts ...string) error {
	o, err := m.Get(context.Background(), kind, name)
	if err != nil {
		return err
	}
	var patches []document.Patch
	for _, text := range texts {
		p, err := document.ParsePatch(kind, text, nil)
		if err != nil {
			return err
		}
		patches = append(patches, p)
	}
	if o, err = document.Patched(o, patches, nil); err == nil {
		_, err = m.ApplyAndDelete(context.Background(), []*directoryv1.Object{o}, nil, false)
	}
	return err
}

func (m *memory) field(kind, name, path string) string {
	return written(m.objects[directory.Key{Kind: kind, Name: name}], path)
}

// secret returns the secret that the connector would send.
func (m *memory) secret() string {
	text, _ := os.ReadFile(secretOf(m.objects[directory.Key{Kind: directory.KindSMTPConnector, Name: connectorName}]))
	return string(text)
}

var copyPath = regexp.MustCompile(`/[^\s"]+\.(secret|url)`)

// relay describes all objects. Each path of a secret is replaced by the secret, because only that matters to the provider.
func (m *memory) relay(withSecrets bool) string {
	var all []string
	for key, o := range m.objects {
		o = proto.CloneOf(o)
		o.Metadata = &directoryv1.Metadata{Name: key.Name}
		slices.Sort(o.GetVirtualServer().GetRelay().GetNetworks())
		text := new(strings.Builder)
		_ = document.EncodeYAML(text, []*directoryv1.Object{o})
		all = append(all, text.String())
	}
	slices.Sort(all)
	if !withSecrets {
		return strings.Join(all, "")
	}
	return copyPath.ReplaceAllStringFunc(strings.Join(all, ""), func(path string) string {
		text, err := os.ReadFile(path)
		return fmt.Sprintf("%q %v", text, err)
	})
}

// freshRelay does what the first start does with flags, and fails the test if that refuses them.
func freshRelay(t *testing.T, h *Host, given Answers) (*follower, *memory) {
	t.Helper()
	h.File = ""
	a := given
	noError(t, new(prompter).complete(t.Context(), &a))
	a.takeNewDefaults()
	noError(t, newFounder(h).writeSecrets(&a, progress{}), h.writeProgress(progress{Init: &a}))
	objs, err := newFounder(h).firstObjects(a)
	noError(t, err)
	m := new(memory)
	_, err = m.ApplyAndDelete(t.Context(), objs, nil, false)
	noError(t, err)
	return &follower{host: h, progress: progress{Init: &a}, given: given, open: func(context.Context) (store, error) { return m, nil }}, m
}

// life is a relay, and what its administrator has done to it.
type life struct {
	t       *testing.T
	random  *rand.Rand
	f       *follower
	stored  *memory
	given   Answers
	files   [2]string  // with the provider's secret and with the channel's URL
	patches [][]string // Each has a kind, a name and a patch.
	secrets int
}

func (l *life) pick(values ...string) string { return values[l.random.IntN(len(values))] }

// owner names the sign-in of the variables. Each secret begins with it, so a secret in the wrong place shows.
func (l *life) owner() string {
	a := l.given
	return strings.Join([]string{a.Provider, a.ProviderClientID, a.User(), ""}, "|")
}

func (l *life) newSecrets() {
	l.secrets++
	putFile(l.t, l.files[0], fmt.Sprint(l.owner(), l.secrets))
	putFile(l.t, l.files[1], fmt.Sprintf("https://chat.example/%s/%d\n", l.given.Channel, l.secrets))
}

func (l *life) drawProvider() {
	a := &l.given
	*a = Answers{Type: TypeRelay, Domain: a.Domain, Hostname: a.Hostname, Admin: a.Admin, Organization: "example", RelayNetworks: a.RelayNetworks,
		ACME: a.ACME, Channel: a.Channel, ChannelTo: a.ChannelTo, ChannelURLFile: a.ChannelURLFile,
		Sender: l.pick(devices, "scans@example.com"), ProviderSecretFile: l.files[0]}
	switch a.Provider = l.pick("gmail", "amazon-ses", "microsoft365-submission", "microsoft365-graph", "microsoft365-hve", "google-relay", ""); a.Provider {
	case "gmail":
	case "amazon-ses":
		a.ProviderRegion = "eu-west-1"
		a.ProviderUser = l.pick("AKIA1", "AKIA2")
	case "google-relay", "":
		a.ProviderSecretFile = ""
		a.Sender = l.pick(devices, "")
		a.SmartHost = l.pick("", "192.0.2.1")
	default:
		a.ProviderTenant = "example.onmicrosoft.com"
		a.ProviderClientID = l.pick(clientID, strings.ReplaceAll(clientID, "1", "9"))
	}
}

func (l *life) drawVariable() {
	a := &l.given
	switch l.random.IntN(8) {
	case 0:
		a.RelayNetworks = l.pick("", "10.1.0.0/16", "10.2.0.0/16", "10.1.0.0/16,10.3.0.7")
	case 1:
		a.Admin = l.pick("ada", "grace")
	case 2:
		a.Domain = l.pick("example.com", "example.org")
	case 3:
		a.ACME = l.pick("", "yes")
	case 4:
		a.Channel = l.pick("", "slack", "teams", channelMail)
		a.ChannelTo = map[string]string{channelMail: "oncall@example.net"}[a.Channel]
		a.ChannelURLFile = map[string]string{"slack": l.files[1], "teams": l.files[1]}[a.Channel]
	default:
		l.drawProvider()
	}
}

// drawPatch makes a patch of the kind that the manual has.
func (l *life) drawPatch() {
	p := strings.SplitN(l.pick(
		"VirtualServer mx relay.networks+=10.9.0.0/16", "VirtualServer mx completeAddresses=false", "VirtualServer submission connectorsOnly=true",
		"SMTPConnector internet reserveQuota=false", "SMTPConnector internet limits.maxRecipientsPerMessage=50",
		"Organization example postmaster=it@example.com",
		"MailRule one-sender reportsTo=it@example.com", "MailRule one-sender match=connector = internet and client != 10.9.0.7",
	), " ", 3)
	_, err := document.ParsePatch(p[0], p[2], nil)
	noError(l.t, err)
	before := l.stored.relay(false)
	if l.stored.patch(p[0], p[1], p[2]) == nil && l.stored.relay(false) != before {
		l.patches = append(l.patches, p)
	}
}

var quotedWord = regexp.MustCompile(`'[^']*'|\S+`)

// giveUp runs the commands of a cure as they are printed.
func (l *life) giveUp(cure string) {
	for _, line := range strings.Split(cure, "\n")[1:] {
		words := quotedWord.FindAllString(line, -1)
		for i := range words {
			words[i] = strings.Trim(words[i], "'")
		}
		noError(l.t, l.stored.patch(words[2], words[3], words[4:]...))
		l.patches = slices.DeleteFunc(l.patches, func(p []string) bool {
			field, _, _ := strings.Cut(p[2], "=")
			return p[1] == words[3] && strings.Contains(line, field+"=")
		})
	}
}

// start starts the container, and checks that the relay is like a fresh one, or has refused the whole change. It returns the cure of a refusal.
func (l *life) start(given Answers) (cure string) {
	t := l.t
	before := l.stored.relay(false)
	l.f.restart(t, given)
	signIn := func(field string) string { return l.stored.field(directory.KindSMTPConnector, connectorName, field) }
	owner := strings.Join([]string{signIn("preset"), signIn("credentials.oauth.clientId"), signIn("credentials.user"), ""}, "|")
	if secret := l.stored.secret(); signIn("credentials") != "" && !strings.HasPrefix(secret, owner) {
		t.Fatalf("the sign-in %s has the secret %q", owner, secret)
	} else if signIn("credentials") != "" && owner == l.owner() && secret != fmt.Sprint(owner, l.secrets) {
		t.Fatalf("the unchanged sign-in has the secret %q, and not number %d", secret, l.secrets)
	}
	if reports := l.f.host.unapplied; len(reports) > 0 {
		if l.stored.relay(false) != before && !l.stored.failsAfter {
			t.Fatalf("a refused change was made in part: %v", reports)
		}
		why := regexp.MustCompile(`has been set to .+, and the flags now|cannot change, because|` + directory.ErrUnavailable.Error())
		if !why.MatchString(reports[0].Reason) {
			t.Fatalf("%+v is refused: %v", given, reports)
		}
		return reports[0].Cure
	}
	_, fresh := freshRelay(t, newContainer(t), given)
	// A patch is spent once the variables ask for its value, because the field is theirs again.
	l.patches = slices.DeleteFunc(l.patches, func(p []string) bool {
		unpatched := fresh.relay(false)
		return fresh.patch(p[0], p[1], p[2]) != nil || fresh.relay(false) == unpatched
	})
	if got, want := l.stored.relay(true), fresh.relay(true); got != want {
		t.Fatalf("with %+v and %q, the relay is\n%s\nand a fresh one is\n%s", given, l.patches, got, want)
	}
	return ""
}

func (l *life) step() (refused bool) {
	switch l.random.IntN(10) {
	case 0, 1, 2:
		l.drawPatch()
	case 3: // Only the secrets change.
	default:
		l.drawVariable()
	}
	l.newSecrets()
	given := l.given
	switch l.random.IntN(8) {
	case 0:
		given.Hostname = "other.example.net"
		if l.start(given) == "" {
			l.t.Fatal("another host name was not refused")
		}
	case 1: // The transaction ends with an error, and the administrator tries something else.
		l.stored.failsAfter = l.random.IntN(2) == 0
		l.stored.failsBefore = !l.stored.failsAfter
		l.start(given)
		made := l.stored.failsAfter && l.f.progress.Pending != nil
		l.stored.failsAfter = false
		l.stored.failsBefore = false
		if made && len(l.patches) > 0 {
			l.start(given) // The patches that this change has spent must be known.
		}
		l.drawVariable()
		l.newSecrets()
	}
	cure := l.start(l.given)
	if cure != "" && l.random.IntN(2) == 0 {
		l.giveUp(cure)
		if again := l.start(l.given); again != "" {
			l.t.Fatalf("after the cure %q, the cure is %q", cure, again)
		}
	}
	return cure != ""
}
