package setup

import (
	"errors"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory/document"
)

func TestATypedFlagTakesEffectOrFails(t *testing.T) {
	for _, c := range []struct {
		typed                      Answers
		kind, name, field, patched string
		want                       string
		conflicts                  bool
	}{
		{Answers{RelayNetworks: "10.1.0.0/16"}, "VirtualServer", "mx", relayNetworks, "[10.0.0.0/8]", `["10.1.0.0/16"]`, true},
		{Answers{RelayNetworks: none}, "VirtualServer", "mx", relayNetworks, "[10.1.0.0/16, 10.2.0.0/16]", "", true},
		{Answers{ACME: "false"}, "VirtualServer", "mx", "tls.acme.agreeToTerms", "true", "", true},
		{Answers{Admin: "ada"}, "MailRule", senderRule, "reportsTo", "it@example.com", "ada@example.com", true},
		{Answers{Sender: devices}, "SMTPConnector", connectorName, "credentials.user", "it@example.com", devices, true},
		{Answers{Provider: "gmail"}, "SMTPConnector", connectorName, "preset", "google-relay", "gmail", true},
		{Answers{Admin: "grace"}, "VirtualServer", "mx", relayNetworks, "[10.0.0.0/8]", `["10.0.0.0/8"]`, false},
		{Answers{Provider: "gmail"}, "MailRule", senderRule, "match", "size > 1", "size > 1", false},
	} {
		t.Run(c.field, func(t *testing.T) {
			f, m := gmailRelay(t)
			noError(t, m.patch(c.kind, c.name, c.field+"="+c.patched))
			ch := change{host: f.host, store: m, progress: &f.progress, typed: c.typed}
			_, err := ch.follow(t.Context(), c.typed)
			if _, conflict := errors.AsType[*conflictError](err); conflict != c.conflicts {
				t.Errorf("without --overwrite: got %v", err)
			}
			ch.overwrite = true
			_, err = ch.follow(t.Context(), c.typed)
			noError(t, err)
			if got := m.field(c.kind, c.name, c.field); got != c.want {
				t.Errorf("with --overwrite: got %q, want %q", got, c.want)
			}
		})
	}
}

func TestATypedNoneRemovesWhatAnUndoHasRestored(t *testing.T) {
	f, m := freshRelay(t, newContainer(t), onRelay(Answers{SmartHost: "192.0.2.1", Sender: devices, Channel: channelMail, ChannelTo: "it@example.net"}))
	before := m.objects
	ch := change{host: f.host, store: m, progress: &f.progress, typed: Answers{Sender: none, Channel: none}}
	_, err := ch.follow(t.Context(), ch.typed)
	noError(t, err)
	m.objects = before
	if _, err := ch.follow(t.Context(), ch.typed); err == nil {
		t.Error("without --overwrite, the change reports success")
	}
	ch.overwrite = true
	changes, err := ch.follow(t.Context(), ch.typed)
	noError(t, err)
	if left := m.field("MailRule", senderRule, "match") + m.field("Channel", channelMail, "type"); left != "" {
		t.Errorf("after %v, %q is left", changes, left)
	}
}

func TestATypedNoneKeepsHandMadeChannels(t *testing.T) {
	f, m := gmailRelay(t)
	objs, err := document.DecodeYAML(strings.NewReader(`[{kind: Channel, name: mail, spec: {type: mail, to: [it@example.net]}},
{kind: Channel, name: slack, spec: {type: slack, urlFile: /etc/slack.url}},
{kind: Channel, name: teams, spec: {type: teams, urlFile: `+f.host.etc(channelFile)+`}}]`), "test")
	noError(t, err)
	_, err = m.ApplyAndDelete(t.Context(), objs, nil, false)
	noError(t, err)
	ch := change{host: f.host, store: m, progress: &f.progress, typed: Answers{Channel: none}, overwrite: true}
	_, err = ch.follow(t.Context(), ch.typed)
	noError(t, err)
	for name, want := range map[string]string{"mail": "mail", "slack": "slack", "teams": ""} {
		if got := m.field("Channel", name, "type"); got != want {
			t.Errorf("Channel/%s has the type %q, want %q", name, got, want)
		}
	}
}
