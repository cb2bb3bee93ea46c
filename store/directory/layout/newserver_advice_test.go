package layout

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestAddressAdviceFitsTheConnector(t *testing.T) {
	hosts := []string{"smtp.provider.example"}
	if got := addressAdvice(&directoryv1.SMTPConnector{SmartHosts: hosts, Credentials: &directoryv1.OutboundCredentials{User: "ada"}}); got != "" {
		t.Errorf("with a sign-in: %q", got)
	}
	if got := addressAdvice(&directoryv1.SMTPConnector{SmartHosts: hosts}); !strings.Contains(got, "smart host") {
		t.Errorf("without a sign-in: %q", got)
	}
	if got := addressAdvice(&directoryv1.SMTPConnector{}); !strings.Contains(got, "must be in your SPF record") {
		t.Errorf("without a smart host: %q", got)
	}
}
