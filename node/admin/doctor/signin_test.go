package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// A new certificate of an application is useless until somebody has uploaded it to the provider.
func TestApplicationCertificateIsWarnedOfEarly(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[int]string{31: "", 29: CertExpiring, -1: CertExpired} {
		found := Certificates([]Certificate{{Object: "SMTPConnector/out", Use: UseApplication, File: "/a", Begins: now.AddDate(-2, 0, 0), Ends: now.AddDate(0, 0, days)}}, "postroad", now)
		if len(found) != min(len(want), 1) || want != "" && (found[0].Code != want || !strings.Contains(found[0].Cure, "upload it")) {
			t.Errorf("%d days: %+v", days, found)
		}
	}
}

func TestACertificateWithoutClientUsageIsAFaultOnlyWhileMailIsRefused(t *testing.T) {
	for c, want := range map[ClientCertificate][]Result{
		{}:                                {Pass},
		{Refused: true}:                   {Warn},
		{ForClients: true, Refused: true}: nil,
	} {
		var got []Result
		for _, f := range ClientUsage([]ClientCertificate{c}) {
			got = append(got, f.Result)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", c, got, want)
		}
	}
}
