package setup

import "testing"

func TestGraphTakesTheHostOfANationalCloud(t *testing.T) {
	for typed, want := range map[string]string{
		"graph.microsoft.us":         "[graph.microsoft.us]:443",
		"DoD-graph.microsoft.us:443": "[dod-graph.microsoft.us]:443",
		"graph.microsoft.com":        "[graph.microsoft.com]:443",
		"graph.microsoft.us:587":     "",
		"graph.example.com:443":      "",
	} {
		a := Answers{Provider: "microsoft365-graph"}
		var err error
		if a.SmartHost, err = a.checkSmartHost(typed); err != nil {
			t.Fatal(err)
		}
		if err = a.checkProviderFlags(); err != nil {
			a.SmartHost = ""
		}
		if a.SmartHost != want {
			t.Errorf("%s: got %q (%v), want %q", typed, a.SmartHost, err, want)
		}
	}
}
