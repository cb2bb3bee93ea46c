package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestCuresInAPod(t *testing.T) {
	gateway := GatewayRelays("VirtualServer/mx", netip.MustParseAddr("10.244.0.1"))
	findings := []*doctorv1.Finding{{Code: gateway.Code, Text: gateway.Text, Cure: gateway.Cure}}
	for code := range podCures() {
		if !slices.ContainsFunc(Checks(), func(c Check) bool { return c.Code == code }) {
			t.Errorf("there is no check %s", code)
		}
		findings = append(findings, &doctorv1.Finding{Code: code, Cure: "Start it:", Paste: "systemctl start postroad"})
	}
	ForImage(findings)
	ForPod(findings)
	for _, f := range findings {
		if all := f.GetText() + f.GetCure() + f.GetPaste(); needsHost(all) || strings.Contains(strings.ToLower(all), "docker") {
			t.Errorf("%s: %s", f.GetCode(), all)
		}
	}
}
