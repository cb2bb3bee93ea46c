package directory_test

import (
	"fmt"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	firstSite = `{kind: Organization, name: o, spec: {failedMail: {keep: true}}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.x.test}}
---
`
	secondSite = "{kind: RoutingGroup, name: branch}\n---\n"
	unplaced   = `{kind: SMTPConnector, name: internet, spec: {addressSpaces: ["*"], bridgeheadWeights: [{server: relay, weight: 2}]}}
---
{kind: ForeignConnector, name: fax, spec: {addressSpaces: ["FAX:*"], dropDirectory: /var/spool/fax}}
`
)

func overlayText(t *testing.T, stored []*directory.Object, text string) []*directory.Object {
	t.Helper()
	all, err := directory.Overlay(stored, decodeAll(t, text))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func connectorGroups(all []*directory.Object) (groups string) {
	for _, o := range all {
		groups += o.GetSmtpConnector().GetRoutingGroup() + " " + o.GetForeignConnector().GetRoutingGroup() + " "
	}
	return strings.Join(strings.Fields(groups), " ")
}

func TestConnectorKeepsTheOnlyGroup(t *testing.T) {
	stored := overlayText(t, overlayText(t, nil, firstSite), unplaced)
	stored = overlayText(t, stored, secondSite+unplaced)
	if got := connectorGroups(stored); got != "office office" {
		t.Errorf("the connectors are in %q", got)
	}
	changes, err := directory.Compare(stored, decodeAll(t, unplaced), "", false)
	if err != nil || len(changes) != 2 {
		t.Fatal(changes, err)
	}
	for _, ch := range changes {
		if ch.Action != directoryv1.Action_ACTION_UNCHANGED {
			t.Errorf("the same file changes %s", ch.Key())
		}
	}
	_, err = directory.Overlay(stored, decodeAll(t, `{kind: SMTPConnector, name: new, spec: {addressSpaces: [y.test]}}`))
	const want = "SMTPConnector/new: routingGroup: is missing, and there are several routing groups; write the one whose servers send this mail: branch, office"
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("a new connector among two groups: %v", err)
	}
}

func TestConnectorFollowsARenamedGroup(t *testing.T) {
	stored := map[directory.Key]*directory.Object{}
	for _, o := range overlayText(t, nil, firstSite+unplaced) {
		stored[directory.KeyOf(o)] = o
	}
	pruned := []directory.Change{{Before: stored[directory.Key{Kind: directory.KindRoutingGroup, Name: "office"}]}}
	want := decodeAll(t, secondSite+unplaced)
	if got := connectorGroups(directory.PlaceConnectors(want, stored, pruned)); got != "branch branch" {
		t.Errorf("the connectors are in %q", got)
	}
	if got := connectorGroups(want); got != "" {
		t.Errorf("the request, which a signature covers, now has %q", got)
	}
}

func TestFilesWithoutAConnectorsGroup(t *testing.T) {
	if problems := directory.Validate(decodeAll(t, firstSite+unplaced)); len(problems) > 0 {
		t.Errorf("a whole organisation: %v", problems)
	}
	for text, want := range map[string]int{firstSite + unplaced: 0, firstSite + secondSite + unplaced: 2, strings.Split(unplaced, "---\n")[1]: 0} {
		problems, warnings := directory.CheckOffline(decodeAll(t, text))
		if len(problems) > 0 || strings.Count(fmt.Sprint(warnings), "routingGroup") != want {
			t.Errorf("%s: got %v and the warnings %v, want %d about routingGroup", text, problems, warnings, want)
		}
	}
}
