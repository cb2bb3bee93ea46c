package setup

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

func TestFlagsAreFollowedAfterTheGroupIsRenamed(t *testing.T) {
	f, d := newFollower(t)
	f.host.File = ""
	described, err := f.progress.Init.objects(organizationFile)
	noError(t, err)
	var stored layout.Layout
	for _, o := range described {
		o, err = find(t.Context(), d, o)
		noError(t, err)
		stored = append(stored, o)
	}
	rename, err := stored.RenameGroup(f.progress.Init.Group, "lyon")
	noError(t, err)
	edited := directory.Author{Apply: &directoryv1.ApplyRequest{Edited: true}}
	_, _, _, err = d.Apply(context.WithValue(t.Context(), directory.AuthorKey{}, edited), rename.Put, false)
	noError(t, err)

	f.restart(t, Answers{RelayNetworks: "10.2.0.0/16", SmartHost: "other.example.net"})
	reports(t, f.host, "")
	d.relaysFor(t, "10.2.0.0/16")
}

// restart does with flags what a new container on the same volume does.
func (f *follower) restart(t *testing.T, given Answers) {
	t.Helper()
	f.host.unapplied = nil
	noError(t, f.host.forgetReports())
	if Made(f.host.etc()) {
		var err error
		f.progress, err = f.host.readProgress()
		noError(t, err)
	}
	newFounder(f.host).restartContainer(*f.progress.Init, given)
	f.given = given
	f.followFlags(t.Context())
}

// gmailRelay returns a running relay for Gmail, whose flags are in its field given.
func gmailRelay(t *testing.T) (*follower, *memory) {
	given := onRelay(Answers{Provider: "gmail", Sender: devices, RelayNetworks: "10.1.0.0/16", ProviderSecretFile: secretIn(t, "first")})
	return freshRelay(t, newContainer(t), given)
}

func TestAPatchConflictsOnlyWithItsOwnField(t *testing.T) {
	f, m := gmailRelay(t)
	noError(t, m.patch("VirtualServer", "mx", "relay.networks+=10.2.0.0/16"), m.patch("MailRule", senderRule, "reportsTo=it@example.com"))
	given := f.given
	given.RelayNetworks = "10.3.0.0/16"
	given.Sender = "scans@example.com"
	f.restart(t, given)
	reports(t, f.host, "")
	if got := m.field("VirtualServer", "mx", "relay.networks"); got != `["10.3.0.0/16","10.2.0.0/16"]` {
		t.Errorf("the relay networks are %s", got)
	}

	given.Admin = "grace"
	given.RelayNetworks = "10.4.0.0/16"
	putFile(t, given.ProviderSecretFile, "second")
	f.restart(t, given)
	reports(t, f.host, "MailRule/one-sender: reportsTo has been set to it@example.com, and the flags now ask for grace@example.com")
	if cure := f.host.unapplied[0].Cure; !strings.HasSuffix(cure, "\npostroadctl patch MailRule one-sender reportsTo=ada@example.com") {
		t.Errorf("the cure is %q", cure)
	}
	if got := m.field("VirtualServer", "mx", "relay.networks"); strings.Contains(got, "10.4.") || m.secret() != "second" {
		t.Errorf("after a refusal, the relay networks are %s, and the secret is %q", got, m.secret())
	}
}

func TestASecretGoesToNoHostThatWasSetByHand(t *testing.T) {
	f, m := gmailRelay(t)
	noError(t, m.patch("SMTPConnector", connectorName, "smartHosts=['[smtp.gmail.com]:587']"))
	f.restart(t, onRelay(Answers{Provider: "amazon-ses", ProviderRegion: "eu-west-1", ProviderUser: "AKIA", ProviderSecretFile: secretIn(t, "amazon")}))
	reports(t, f.host, "SMTPConnector/internet: smartHosts has been set to")
	if m.secret() != "first" {
		t.Errorf("Gmail would get %q", m.secret())
	}
}

func TestAFixedVariableSaysWhy(t *testing.T) {
	f, m := gmailRelay(t)
	given := f.given
	given.Hostname = "other.example.com"
	given.RelayNetworks = "10.2.0.0/16"
	f.restart(t, given)
	reports(t, f.host, "--hostname: it is other.example.com, but the first start has set this host up with relay.example.com. It cannot change, because")
	if got := m.field("VirtualServer", "mx", "relay.networks"); got != `["10.1.0.0/16"]` {
		t.Errorf("a part of the change was made: the relay networks are %s", got)
	}
}

func TestAnOlderVolumeKeepsWhatIsLeftOut(t *testing.T) {
	f, d := newFollower(t)
	out := new(strings.Builder)
	f.host.Out = out
	f.restart(t, onRelay(Answers{}))
	d.relaysFor(t, "10.1.0.0/16")
	if !strings.Contains(out.String(), "no POSTROAD_RELAY_NETWORKS, and that setting stays 10.1.0.0/16") {
		t.Errorf("the log has %q", out)
	}
	f.host.File = ""
	f.restart(t, onRelay(Answers{RelayNetworks: none}))
	d.relaysFor(t, "")
}

func TestARecoveredHostFindsTheCopyThatItsConnectorReads(t *testing.T) {
	f, m := gmailRelay(t)
	given := f.given
	given.Sender = "scans@example.com"
	f.restart(t, given)
	noError(t, os.RemoveAll(f.host.etc()), os.Mkdir(f.host.etc(), 0o755))
	f.progress = progress{Organization: "example", Server: "relay", Done: true}
	noError(t, newFounder(f.host).resumeAsFirst(t.Context(), &f.progress, given))
	for secret, sender := range map[string]string{"second": given.Sender, "third": "other@example.com"} {
		given.Sender = sender
		putFile(t, given.ProviderSecretFile, secret)
		f.restart(t, given)
		reports(t, f.host, "")
		if m.secret() != secret {
			t.Errorf("the connector reads %q, want %q", m.secret(), secret)
		}
	}
}

func TestAMountedSecretIsFollowedWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := gmailRelay(t)
		go f.watch(t.Context())
		for _, step := range []struct{ text, want, report string }{
			{"second", "second", ""}, {"", "second", "on one line"}, {`{"private_key": "key"}`, `{"private_key": "key"}`, ""},
		} {
			synctest.Wait()
			putFile(t, f.given.ProviderSecretFile, step.text)
			time.Sleep(3 * lookEvery)
			synctest.Wait()
			reports(t, f.host, step.report)
			if m.secret() != step.want {
				t.Errorf("after %q, the connector reads %q", step.text, m.secret())
			}
		}
	})
}

func TestASmartHostWithoutATypeIsWarnedOf(t *testing.T) {
	for given, warns := range map[Answers]bool{{SmartHost: "192.0.2.1"}: true, {SmartHost: "192.0.2.1", Type: TypeInternet}: false, {}: false} {
		log := new(strings.Builder)
		(&Host{inImage: true, Log: log}).warnOfType(given, Answers{Type: TypeInternet})
		if strings.Contains(log.String(), "POSTROAD_TYPE=relay") != warns {
			t.Errorf("%+v: the log has %q", given, log)
		}
	}
}

func TestADeletionIsPartOfTheTransaction(t *testing.T) {
	f, d := newFollower(t)
	f.host.File = ""
	f.restart(t, Answers{SmartHost: "192.0.2.1", Sender: devices})
	rule, err := d.Get(t.Context(), directory.KindMailRule, senderRule)
	noError(t, err)
	group := []*directoryv1.Object{objectOf(t, "RoutingGroup", "annex", "")}
	rule.Metadata.Revision--
	_, outdated := d.ApplyAndDelete(t.Context(), group, []*directoryv1.Object{rule}, false)
	if made, _ := find(t.Context(), d, group[0]); !errors.Is(outdated, directory.ErrConflict) || made != nil {
		t.Fatalf("with an outdated object: got %v, and the group %v", outdated, made)
	}
	rule.Metadata.Revision++
	changes, err := d.ApplyAndDelete(t.Context(), group, []*directoryv1.Object{rule}, false)
	noError(t, err)
	if left, _ := find(t.Context(), d, rule); len(changes) != 2 || left != nil {
		t.Errorf("the changes are %v, and the rule is %v", changes, left)
	}
}
