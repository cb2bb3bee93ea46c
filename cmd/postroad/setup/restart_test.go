package setup

import (
	"errors"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func gmailAnswers() Answers {
	a := relayAnswers()
	a.Provider, a.Sender, a.SecretKind = "gmail", devices, secretPassword
	return a
}

func TestOnlyAMistypedVariableFailsDoctor(t *testing.T) {
	h := newContainer(t)
	h.Foreground = true
	h.Strays = []StrayVariable{{Name: "POSTROAD_VERSION"}, {Name: "POSTROAD_SENDR", Meant: []string{"POSTROAD_SENDER"}}}
	log := new(strings.Builder)
	h.Log = log
	h.warnOfStrays()
	h.reportStrays()
	reports(t, h, "POSTROAD_SENDR")
	if strings.Count(log.String(), "POSTROAD_SENDR") != 1 || strings.Contains(log.String(), "earlier") {
		t.Errorf("the log has %q, want the variable once, and no earlier configuration", log)
	}
}

func TestAMistypedVariableRemovesNothing(t *testing.T) {
	h := newContainer(t)
	out := new(strings.Builder)
	h.Out = out
	earlier := gmailAnswers()
	given := onRelay(Answers{Provider: "gmail", ProviderUser: devices})
	if got := newFounder(h).restartContainer(earlier, given); got.Sender != "" || !strings.Contains(out.String(), "no POSTROAD_SENDER") {
		t.Errorf("without the variable, the sender is %q, and the log has %q", got.Sender, out)
	}
	h.Strays = []StrayVariable{{Name: "POSTROAD_SENDR", Meant: []string{"POSTROAD_SENDER"}}}
	if got := newFounder(h).restartContainer(earlier, given); got.Sender != devices {
		t.Errorf("with a mistyped variable, the sender is %q", got.Sender)
	}
}

func TestNoProviderKeepsTheSmartHost(t *testing.T) {
	earlier := Answers{Type: TypeInternet, SmartHost: "[192.0.2.1]:25"}
	for _, whole := range []bool{false, true} {
		if got, err := earlier.withProviderOf(Answers{Provider: none}, whole); err != nil || got.SmartHost != earlier.SmartHost {
			t.Errorf("got %q and %v, so mail would go to the MX hosts", got.SmartHost, err)
		}
	}
}

func TestASecretStaysWithItsProvider(t *testing.T) {
	if _, err := gmailAnswers().revised(Answers{SmartHost: "192.0.2.1"}, false); err == nil || !strings.Contains(err.Error(), "also give --provider gmail") {
		t.Errorf("another host would get the password: %v", err)
	}
}

func TestFirstObjectsBelongToTheFileAtOnce(t *testing.T) {
	f, d := newFollower(t)
	putFile(t, f.host.File, "[{kind: RoutingGroup, name: annex}, {kind: DKIMKey, name: k, spec: {domain: example.com, selector: s, state: signing}}]")
	objs, err := newFounder(f.host).firstObjects(*f.progress.Init)
	noError(t, err)
	own := copiesOfMounted(objs)
	_, _, _, err = d.Apply(t.Context(), objs, false)
	noError(t, err, f.claim(t.Context(), d, own))
	if err := d.edit(t, "{kind: RoutingGroup, name: annex, spec: {description: by hand}}"); !errors.Is(err, directory.ErrMounted) {
		t.Errorf("a change of the file's object: got %v, want a refusal", err)
	}
	noError(t, d.edit(t, "{kind: RoutingGroup, name: office, spec: {description: by hand}}"))
	key, err := d.Get(t.Context(), directory.KindDKIMKey, "k")
	noError(t, err)
	if needsPublishing([]*directoryv1.KeyStatus{{State: key.GetDkimKey().GetState()}}) {
		t.Error("init would advise dkim publish for a key that the file makes sign")
	}
}

func TestAFileCannotSendOutsideMailByDNS(t *testing.T) {
	h := newContainer(t)
	putFile(t, h.File, `{kind: VirtualServer, name: mx, spec: {server: relay, bindings: [":2525"]}}`)
	a := gmailAnswers()
	a.Provider = "microsoft365-hve"
	objs, err := newFounder(h).firstObjects(a)
	noError(t, err)
	objs, err = directory.Overlay(nil, objs)
	noError(t, err)
	conf, err := directory.NewConfiguration(0, objs)
	noError(t, err)
	if v, _ := conf.SendsAs("relay"); !v.Spec.GetConnectorsOnly() {
		t.Errorf("%s sends mail that no connector takes", v.Name)
	}
}

func TestFounding(t *testing.T) {
	h := newContainer(t)
	for p, want := range map[progress]bool{{Init: new(Answers)}: true, {Init: new(Answers), Done: true}: false, {Server: "joined"}: false} {
		noError(t, h.writeProgress(p))
		if Founding(h.etc()) != want {
			t.Errorf("%+v: want %t", p, want)
		}
	}
}
