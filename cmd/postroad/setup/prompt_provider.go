package setup

import (
	"bufio"
	"context"
	"strings"
	"unicode"
)

// way is one row of a table in the manual that leads to a preset. The last row has no question.
type way struct{ question, preset string }

// waysInto returns the rows for the everyday name of a provider, or nothing. The first row that fits is the right one.
func waysInto(name string) []way {
	letters := func(s string) string {
		return strings.Join(strings.FieldsFunc(strings.ToLower(s), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), "")
	}
	name = letters(name)
	for _, preset := range Providers() {
		if letters(preset) == name {
			return []way{{preset: preset}}
		}
	}
	switch name {
	case "microsoft", "microsoft365", "m365", "ms365", "365", "office", "office365", "o365", "microsoftoffice365", "exchangeonline", "outlook", "outlook365":
		return []way{
			{"Does this host have a fixed public IP address and an open port 25, outside Azure and other hosters?", "microsoft365-connector"},
			{"Is port 587 open, and may one mailbox use SMTP AUTH with OAuth?", "microsoft365-submission"},
			{preset: "microsoft365-graph"},
		}
	case "google", "googleworkspace", "workspace", "gsuite":
		return []way{{"Do you have Google Workspace and a fixed public IP address?", "google-relay"}, {preset: "gmail"}}
	case "googlemail", "gmailcom":
		return []way{{preset: "gmail"}}
	case "amazon", "aws", "ses", "awsses":
		return []way{{preset: "amazon-ses"}}
	}
	return nil
}

// presetsOf names the presets that the everyday name of a provider may mean.
func presetsOf(name string) (presets []string) {
	for _, w := range waysInto(name) {
		presets = append(presets, w.preset)
	}
	return presets
}

// choosePreset turns the everyday name of a provider into a preset. It returns any other answer as it is.
func (p prompter) choosePreset(ctx context.Context, terminal *bufio.Scanner, answer string) (string, error) {
	for _, w := range waysInto(answer) {
		fits := "yes"
		if w.question != "" {
			if err := p.ask(ctx, terminal, question{flag: "provider", value: &fits, text: w.question + " (yes or no)", check: yesOrEmpty}); err != nil {
				return "", err
			}
		}
		if fits == "" {
			continue
		}
		if !strings.EqualFold(w.preset, strings.TrimSpace(answer)) {
			p.say("  The preset is %s. The page providers.md of the manual says what to prepare at the provider.", w.preset)
		}
		return w.preset, nil
	}
	return answer, nil
}
