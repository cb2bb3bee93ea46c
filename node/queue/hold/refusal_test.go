package hold

import "testing"

func TestWhichRefusalsAnotherBridgeheadMayEscape(t *testing.T) {
	for r, want := range map[Refusal]bool{
		{Cause: "blocked"}:                       true,
		{Cause: "blocked", NeedsBackoff: true}:   false,
		{Cause: CauseSignIn, NeedsBackoff: true}: true,
		{Cause: "quota"}:                         false,
	} {
		if r.OfServer() != want {
			t.Errorf("%+v: want %v", r, want)
		}
	}
}
