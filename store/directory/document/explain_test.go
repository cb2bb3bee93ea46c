package document

import "testing"

func TestExplainHasTheDefaultOfEachSwitch(t *testing.T) {
	for path, want := range map[string]string{"Organization.failedMail.keep": "true", "VirtualServer.outbound.mtaSts": "true", "VirtualServer.outbound.dane": "false"} {
		if e, err := Explain(path); err != nil || e.Default != want {
			t.Errorf("%s: got %q and %v, want %q", path, e.Default, err, want)
		}
	}
}
