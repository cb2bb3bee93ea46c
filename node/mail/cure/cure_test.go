package cure

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/container"
)

func TestStepsDependOnThePlaceAndOnWhoKeepsTheFile(t *testing.T) {
	host, image, pod := container.Place{}, container.Place{Kind: container.Image}, container.Place{Kind: container.Pod, Namespace: "apps"}
	for _, c := range []struct {
		at                   container.Place
		file, secret, tenant string
	}{
		{host, "/etc/postroad/microsoft365-graph-oauth.secret", "reconfigure --provider-secret-file FILE", "reconfigure --provider-tenant"},
		{host, "/etc/postroad/smtp.example.net.secret", "reconfigure --provider-secret-file FILE", "reconfigure --provider-tenant"},
		{host, "/etc/postroad/entra.secret", "into /etc/postroad/entra.secret on each server", "into oauth.tenant"},
		{image, "/var/lib/postroad/etc/gmail.secret", "as POSTROAD_PROVIDER_SECRET_FILE, and restart", "POSTROAD_PROVIDER_TENANT"},
		{image, "/run/secrets/entra", "as /run/secrets/entra, and restart", "into oauth.tenant"},
		{image, "/etc/postroad/gmail.secret", "as /etc/postroad/gmail.secret, and restart", "into oauth.tenant"},
		{container.Place{Kind: container.Image, OwnEtc: true}, "/etc/postroad/gmail.secret", "POSTROAD_PROVIDER_SECRET_FILE", "POSTROAD_PROVIDER_TENANT"},
		{pod, "/run/secrets/postroad/mail/provider", "kubectl -n apps create secret generic mail --from-file provider=FILE", "providerTenant"},
		{container.Place{Kind: container.Pod}, "/run/secrets/postroad/mail/provider", "kubectl -n NAMESPACE patch secret mail", "providerTenant"},
		{pod, "/run/secrets/postroad/a;b/provider", "put the new value into a Kubernetes Secret", "providerTenant"},
	} {
		if got := ReplaceSecret(c.at, c.file); !strings.Contains(got, c.secret) {
			t.Errorf("%s at %+v: got %q, want %q", c.file, c.at, got, c.secret)
		}
		if got := Write(c.at, c.file, "the ID", Tenant); !strings.Contains(got, c.tenant) {
			t.Errorf("%s at %+v: got %q, want %q", c.file, c.at, got, c.tenant)
		}
	}
}
