package directory

import (
	"net/url"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Webhook is a program that is told what becomes of mail.
type Webhook = Entry[*directoryv1.Webhook]

const (
	// maxWebhooks bounds the disk space and the memory of a node's backlogs together.
	maxWebhooks = 32
	// maxWebhookSecrets is small because each request is signed with all of them.
	maxWebhookSecrets = 4
)

// Webhooks returns all webhooks.
func (c *Configuration) Webhooks() []Webhook { return c.webhooks.list }

// WebhookFilter returns the filter of a webhook, which is nil if it selects all mail.
func WebhookFilter(w *directoryv1.Webhook) (*filter.Filter, error) {
	if w.GetFilter() == "" {
		return nil, nil
	}
	return filter.ParseStored(filter.Messages, w.GetFilter())
}

// WebhookEvents returns the types of events that a webhook gets.
func WebhookEvents(w *directoryv1.Webhook) (types []mail.DeliveryEventType) {
	all := directoryv1.WebhookEvent(0).Descriptor()
	for _, e := range w.GetEvents() {
		if v := all.Values().ByNumber(e.Number()); v != nil {
			types = append(types, mail.DeliveryEventType(EnumText(all, v)))
		}
	}
	if len(w.GetEvents()) == 0 {
		return []mail.DeliveryEventType{mail.DeliveryAccepted, mail.DeliveryDeferred, mail.DeliveryDelivered, mail.DeliveryBounced, mail.DeliveryHeld}
	}
	return types
}

func (c *checker) webhook(w *directoryv1.Webhook) {
	if all := c.byKind[KindWebhook]; len(all) > maxWebhooks && KeyOf(all[0]) == c.at {
		c.failf("", "there are %d webhooks, and there may be at most %d; let one receiver serve several applications", len(all), maxWebhooks)
	}
	c.webhookURL(w)
	if n := len(w.GetSecretFiles()); n == 0 || n > maxWebhookSecrets {
		c.failf("secretFiles", `has %d files, must have 1 to %d; make one with echo "whsec_$(openssl rand -base64 32)" > /etc/postroad/NAME.secret`,
			n, maxWebhookSecrets)
	}
	for i, file := range w.GetSecretFiles() {
		c.secretFile(item("secretFiles", i), file)
		if file == "" {
			c.failf(item("secretFiles", i), "is empty; write the path of a file")
		}
	}
	f, err := WebhookFilter(w)
	if err != nil {
		c.failf("filter", "%s", err)
	} else if err := strayInFilter(w.GetFilter()); err != nil {
		c.failf("filter", "%s", err)
	}
	c.filterNames("filter", f)
	for _, is := range f.Comparisons() {
		if ofQueue(is.Field) || is.Field == filter.Node || is.Field == filter.Header {
			c.failf("filter", "has the field %s, but a webhook selects mail by its envelope; use others, such as account, sender or recipient", is.Field)
		}
	}
}

// webhookURL never repeats the URL, which may hold a secret.
func (c *checker) webhookURL(w *directoryv1.Webhook) {
	c.secretFile("urlFile", w.GetUrlFile())
	switch u, err := url.Parse(w.GetUrl()); {
	case (w.GetUrl() == "") == (w.GetUrlFile() == ""):
		c.failf("url", "must be set, or else urlFile; write exactly one of them")
	case w.GetUrl() == "":
	case err != nil || !namesWebServer(u):
		c.failf("url", "is no HTTP or HTTPS URL; write it like https://shop.example.com/hooks/mail")
	case u.User != nil || u.RawQuery != "":
		c.failf("url", "has a user or a query, which may be a secret; write the URL into a file, and name that in urlFile")
	}
}

// namesWebServer reports whether a URL is an HTTP or HTTPS URL with a host.
func namesWebServer(u *url.URL) bool {
	return (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != ""
}
