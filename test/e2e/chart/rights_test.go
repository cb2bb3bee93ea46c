//go:build integration

package chart

import "testing"

func TestTheRightToCreatePodsCanBeSwitchedOff(t *testing.T) {
	for values, want := range map[string]string{
		"{}":                        "[get, list, create, delete]",
		"rbac: null":                "[get, list, create, delete]", // as after `helm upgrade --reuse-values` from 0.6.0
		"rbac: {createPods: false}": "[get, list]",
	} {
		var found int
		for _, rule := range render(t, least, values)["Role mail-postroad"].at("rules").items() {
			if rule.at("resources.0").String() == "pods" {
				found++
				rule.has(t, "verbs", want)
			}
		}
		if found != 1 {
			t.Errorf("%s: the Role has %d rules for pods", values, found)
		}
	}
}

// An upgrade would overwrite data of the chart's own.
func TestTheConfigMapForTheCAIsLeftToTheStewards(t *testing.T) {
	published := render(t, least)["ConfigMap mail-postroad-ca"]
	published.has(t, "kind", "ConfigMap")
	published.has(t, "data", "null")
}
