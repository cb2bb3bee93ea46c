package setup

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestOnlyFindingsOfAnotherMTAArePrinted(t *testing.T) {
	got := otherMTALines(doctor.Complete([]string{doctor.OtherMTA}, []doctor.Finding{
		{Code: doctor.OtherMTA, Result: doctor.Pass, Text: "None."},
		doctor.Skipped(doctor.OtherMTA, "No systemd."),
		doctor.Undecided(doctor.OtherMTA, "No D-Bus."),
		{Code: doctor.OtherMTA, Result: doctor.Warn, Text: "Postfix will start.", Cure: "Disable it.", Paste: "systemctl disable postfix"},
	}))
	if want := []string{"Note: No D-Bus.", "WARNING: Postfix will start.\n  Disable it.\n  systemctl disable postfix"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
