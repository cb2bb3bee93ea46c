package console

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const internetSettings = "/tasks/settings?kind=SMTPConnector&name=internet"

func TestANewConnectorKeepsTheGUIDOfItsReview(t *testing.T) {
	c := newFormsRig(t)
	var guids []string
	c.judge = func(ch directory.Change) error {
		guids = append(guids, ch.After.GetMetadata().GetGuid())
		return nil
	}
	review := c.fill(newConnectorAddress, "connector", "backup", "set.addressSpaces", "*").is(http.StatusOK)
	c.send(newConnectorAddress, review).is(http.StatusSeeOther)
	if len(guids) != 3 || len(slices.Compact(slices.Clone(guids))) != 1 {
		t.Fatalf("the review and the change have the GUIDs %v", guids)
	}

	c.send(newConnectorAddress, review, "set.addressSpaces", "other.example").is(http.StatusBadRequest).has("SMTPConnector/backup exists already")
	c.fill(newConnectorAddress, "connector", "backup", "set.addressSpaces", "*", "draft", guids[0]).is(http.StatusBadRequest).has("exists already")
	c.send(newConnectorAddress, review, "connector", "second").is(http.StatusConflict)
	c.fill(newConnectorAddress, "connector", "third", "set.addressSpaces", "*", "draft", guids[0]).is(http.StatusOK)
	c.fill(newConnectorAddress, "connector", "fourth", "set.addressSpaces", "*", "draft", hostile).is(http.StatusOK).isInert()
	for _, guid := range guids[3:] {
		if _, err := directory.ParseGUID(guid); err != nil || guid == guids[0] {
			t.Errorf("another connector gets the GUID %s: %v", guid, err)
		}
	}
}

func TestTheReviewWarnsOfATieOfCosts(t *testing.T) {
	const tie = "SMTPConnector/internet has the same cost"
	for _, tc := range []struct {
		internet string
		typed    []string
		ties     bool
	}{
		{`addressSpaces: ["*"]`, nil, true},
		{`addressSpaces: ["*;10"]`, []string{"cost", "10"}, true},
		{`addressSpaces: ["smtp:Shop.example;1"]`, []string{"set.addressSpaces", "shop.example"}, true},
		{`addressSpaces: ["*"]`, []string{"cost", "10"}, false},
		{`addressSpaces: ["*"]`, []string{"set.addressSpaces", "shop.example"}, false},
		{`addressSpaces: ["*"]`, []string{"set.disabled", "true"}, false},
		{`addressSpaces: ["*"]`, []string{"set.routingGroup", "b"}, false},
		{`addressSpaces: ["*"]`, []string{"set.senders", "@shop.example"}, false},
		{`addressSpaces: ["*"], weight: 1`, []string{"set.weight", "3"}, false},
		{`addressSpaces: ["*"], disabled: true`, nil, false},
	} {
		c := newFormsRig(t).put("{kind: RoutingGroup, name: a}", "{kind: RoutingGroup, name: b}",
			"{kind: SMTPConnector, name: internet, spec: {routingGroup: a, "+tc.internet+"}}")
		typed := append([]string{"connector", "backup", "set.addressSpaces", "*", "set.routingGroup", "a"}, tc.typed...)
		p := c.fill(newConnectorAddress, typed...).is(http.StatusOK).has(`name="seen"`)
		if strings.Contains(p.body, tie) != tc.ties || strings.Contains(p.body, "a higher cost") != tc.ties {
			t.Errorf("%v: the warning is wrong", tc)
		}
	}

	const backup = "/tasks/settings?kind=SMTPConnector&name=backup"
	c := newFormsRig(t).put(`{kind: SMTPConnector, name: internet, spec: {addressSpaces: ["*", old.example]}}`,
		"{kind: SMTPConnector, name: backup, spec: {addressSpaces: [old.example]}}")
	c.fill(backup, "set.addressSpaces", "old.example\r\n*").has(tie + " for *,").lacks("cost for old.example")
	c.fill(backup, "set.tls", "verified").has(`name="seen"`).lacks(tie)
}

func TestARefusalShowsAtAFieldWithoutAnInput(t *testing.T) {
	c := newFormsRig(t).put("{kind: SMTPConnector, name: internet, spec: {smartHosts: [a.test], smartHostWeights: [{host: a.test, weight: 2}]}}")
	c.judge = func(directory.Change) error {
		return status.Error(codes.InvalidArgument, "SMTPConnector/internet: smartHostWeights[0].host: is none of the smart hosts")
	}
	c.fill(internetSettings, "set.smartHosts", "b.test").is(http.StatusBadRequest).has("is none of the smart hosts", "<details open")
}

func TestTheSettingsSayWhatThePresetSets(t *testing.T) {
	for _, tc := range []struct{ kind, spec, path, says string }{
		{"VirtualServer", "preset: submission", "authentication.required", "The preset submission turns this on."},
		{"VirtualServer", "preset: submission", "tls.required", "The preset submission turns this on."},
		{"VirtualServer", "preset: submission, authentication: {basicInClear: true}", "authentication.basicInClear", "The preset submission turns this off."},
		{"VirtualServer", "preset: submission, tls: {required: true}", "tls.required", ""},
		{"VirtualServer", "preset: relay, relay: {}, clients: [10.0.0.0/8]", "relay.networks", "The preset relay sets this to 10.0.0.0/8."},
		{"VirtualServer", "preset: relay, relay: {}, clients: [10.0.0.0/8]", "tls.required", ""},
		{"VirtualServer", "server: mail", "bindings", ""},
		{"SMTPConnector", "preset: microsoft365-hve", "restrictions.maxMessageSize", "The preset microsoft365-hve sets this to 10MiB."},
		{"SMTPConnector", "preset: microsoft365-hve, smartHosts: [a.test]", "smartHosts", ""},
	} {
		c := newFormsRig(t).put("{kind: " + tc.kind + ", name: x, spec: {" + tc.spec + "}}")
		target := settingsLink(directory.Key{Kind: tc.kind, Name: "x"})
		_, about, found := strings.Cut(c.get(trust.RoleAdmin, target).body, `<div id="about-set.`+tc.path+`">`)
		about, _, _ = strings.Cut(about, "</div>")
		if !found || !strings.Contains(about, tc.says) || strings.Contains(about, "<b>The preset") != (tc.says != "") {
			t.Errorf("%v: the input has %s", tc, about)
		}
		if tc.says != "" && strings.Contains(about, "Default:") {
			t.Errorf("%v: the input names a default that does not apply: %s", tc, about)
		}
		c.fill(target).has("Nothing would change")
	}
}

func TestTheSizeLimitOfAProviderIsNotToBeRaised(t *testing.T) {
	const provider, advice = "to 10MiB, which is the limit of its provider", "raise its restrictions.maxMessageSize"
	c := newFormsRig(t).put("{kind: VirtualServer, name: mx, spec: {limits: {maxMessageSize: 5MB}}}",
		"{kind: SMTPConnector, name: internet, spec: {preset: microsoft365-hve}}")
	c.get(trust.RoleAdmin, mxSettings).has(provider)
	c.fill(mxSettings, "set.limits.maxMessageSize", "80MB").has(`name="seen"`, provider).lacks(advice)
	c.put("{kind: SMTPConnector, name: internet, spec: {preset: microsoft365-hve, restrictions: {maxMessageSize: 6MB}}}")
	c.fill(mxSettings, "set.limits.maxMessageSize", "80MB").has(advice).lacks("limit of its provider")
}

func TestNewCredentialsOfAmazonComeWithTheCommandForTheUser(t *testing.T) {
	const patch = "patch SMTPConnector internet credentials.user=NEW_USER"
	steps := func(preset, label string) (text string) {
		o := objectOf(t, "{kind: SMTPConnector, name: internet, spec: {"+preset+"credentials: {user: AKIA, passwordFile: /etc/postroad/provider}}}")
		o.Metadata = &directoryv1.Metadata{Name: "internet", Label: label}
		for _, step := range secretOf(&request{cfg: &Config{Place: func() container.Place { return container.Place{} }}}, o).Steps {
			text += step.Text + "\n" + step.Command + "\n"
		}
		return text
	}
	if got := steps("preset: amazon-ses, ", ""); !strings.Contains(got, patch) {
		t.Errorf("the steps lack the command:\n%s", got)
	}
	if got := steps("preset: amazon-ses, ", directory.MountedLabel); strings.Contains(got, patch) || !strings.Contains(got, "credentials.user") {
		t.Errorf("the steps for a mounted file are:\n%s", got)
	}
	if got := steps("", ""); strings.Contains(got, "credentials.user") {
		t.Errorf("a new password needs no new user:\n%s", got)
	}
}
