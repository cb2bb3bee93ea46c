package review

import (
	"strings"
	"testing"
)

func TestASmallerPartOfAnAccountIsNamed(t *testing.T) {
	at := func(group, name, user, rest string) string {
		return "{kind: SMTPConnector, name: " + name + ", spec: {routingGroup: " + group + `, addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], ` +
			"credentials: {user: " + user + "@example.test, passwordFile: /etc/postroad/password}, " + rest + "}}\n"
	}
	const thirty, preset = "limits: {maxMessagesPerMinute: 30}", "preset: microsoft365-submission"
	paris, oslo := at("paris", "internet", "scan", thirty), at("oslo", "north", "scan", thirty)
	const halved = "routing group paris gets a smaller part of account scan@example.test at smtp.provider.test: messages a minute from 30 to 15; the 2 routing"
	for name, c := range map[string]struct {
		stored, change string
		want           []string
	}{
		"a second site":            {paris, oslo, []string{halved}},
		"two connectors at a site": {paris + at("paris", "other", "scan", thirty), oslo, []string{halved}},
		"a connector is enabled":   {paris + at("oslo", "north", "scan", "disabled: true"), oslo, []string{halved}},
		"a preset": {at("paris", "internet", "scan", preset), at("oslo", "north", "scan", preset),
			[]string{"messages a minute from 30 to 15, recipients a day from 10000 to 5000, connections from 3 to 1;"}},
		"a site gives up its own account": {paris + at("oslo", "north", "oslo", thirty), oslo, []string{halved, "oslo gets a smaller part"}},
		"a stricter limit at the other site": {paris + oslo, at("oslo", "north", "scan", "limits: {maxMessagesPerMinute: 10}"),
			[]string{"paris gets a smaller part of account scan@example.test at smtp.provider.test: messages a minute from 15 to 5", "from 15 to 5"}},
		"the first limit comes from the other site": {at("paris", "internet", "scan", ""), oslo, []string{"messages a minute from no limit to 15"}},

		"another account":              {paris, at("oslo", "north", "oslo", thirty), nil},
		"a disabled connector":         {paris, at("oslo", "north", "scan", "disabled: true"), nil},
		"a second connector at a site": {paris, at("paris", "other", "scan", thirty), nil},
		"a lower limit at one site":    {paris, at("paris", "internet", "scan", "limits: {maxMessagesPerMinute: 10}"), nil},
		"a site leaves":                {paris + oslo, "delete SMTPConnector north", nil},
		"a further server":             {paris + oslo, "{kind: Server, name: mail2, spec: {routingGroup: paris, fqdn: mail2.example.test}}", nil},
		"a drain":                      {paris + oslo, at("oslo", "north", "scan", thirty+", drain: soft"), nil},
		"the limit grows with the sites": {paris, at("paris", "internet", "scan", "limits: {maxMessagesPerMinute: 60}") +
			at("oslo", "north", "scan", "limits: {maxMessagesPerMinute: 60}"), nil},
	} {
		stored := objects{}
		stored.apply(t, relay+"\n"+c.stored)
		var got []string
		for _, text := range Of(t.Context(), Request{Stored: stored.inMemory(), Changes: stored.apply(t, c.change), Origin: Edited}).Texts() {
			if strings.Contains(text, "smaller part") || strings.Contains(text, "incomplete") || strings.Contains(text, "cannot be read") {
				got = append(got, text)
			}
		}
		matches := len(got) == len(c.want)
		for i := range min(len(got), len(c.want)) {
			matches = matches && strings.Contains(got[i], c.want[i])
		}
		if !matches {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
