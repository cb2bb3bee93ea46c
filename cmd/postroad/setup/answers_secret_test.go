package setup

import (
	"strings"
	"testing"
)

// A container takes its answers from the environment, and logs those that it refuses.
func TestARefusedAnswerRepeatsNoPassword(t *testing.T) {
	answers := map[string][]string{
		"smart-host": {"smtps://ada:Zq7xK9@relay.test:465", "ada:Zq7xK9@relay.test", "[relay.test]:587 ada:Zq7xK9", "relay.test:587:ada:Zq7xK9\u200b"},
		"acme-url":   {"http://ada:Zq7xK9@acme.test/"},
		"channel":    {"https://hooks.example.test/services/Zq7xK9"},
	}
	for _, q := range new(Answers).questions() {
		for _, answer := range answers[q.flag] {
			if err := q.take(answer); err == nil || strings.Contains(err.Error(), "Zq7xK9") {
				t.Errorf("--%s %s: %v", q.flag, answer, err)
			}
		}
	}
}
