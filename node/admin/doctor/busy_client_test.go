package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestBusyClients(t *testing.T) {
	out := []string{"out"}
	for name, c := range map[string]struct {
		load ClientLoad
		want []string
	}{
		"an hour is fine": {ClientLoad{Waiting: 1800, Needs: time.Hour}, nil},
		"a long backlog":  {ClientLoad{Waiting: 19_400, Needs: 11 * time.Hour}, []string{"from 192.0.2.1", "at least 11h", "--filter 'client = 192.0.2.1'"}},
		"with a reserve": {ClientLoad{Messages: 1800, MessagesPerDay: 2000, Reached: true, HeldUntil: time.Unix(0, 0), Connectors: out, Reserving: out},
			[]string{"1800 of the 2000 messages", "waits until 1970-01-01", "SMTPConnector out reserveQuota=false"}},
		"without a reserve": {ClientLoad{Messages: 90, MessagesPerDay: 2000, Recipients: 9000, RecipientsPerDay: 10_000, Reached: true, Connectors: out},
			[]string{"9000 of the 10000 recipients", "the mail of all clients waits", "SMTPConnector out reserveQuota=true"}},
	} {
		c.load.Client, c.load.Filter = "192.0.2.1", "client = 192.0.2.1"
		said := ""
		for _, f := range BusyClients("relay", []ClientLoad{c.load}) {
			said += f.Text + f.Cure + f.Paste
		}
		if c.want == nil && said != "" {
			t.Errorf("%s: %s", name, said)
		}
		for _, want := range c.want {
			if !strings.Contains(said, want) {
				t.Errorf("%s: %q lacks %q", name, said, want)
			}
		}
	}
}
