package setup

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"net/url"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
)

// showConsole says how to reach the web console from another computer. It asks the node, because a mounted
// file may have moved the console and another program may have its port. address is empty if the host's name resolves.
func (c *ctlRunner) showConsole(ctx context.Context, address, user string) {
	if config, err := node.LoadConfig(RunningNodeConfig(c.host.etc())); err != nil || !config.Console.Enabled {
		return
	}
	var said bytes.Buffer
	cmd := c.command(ctx, "console", "--output", "json")
	cmd.Stdout = nil
	cmd.Stderr = &said
	answer, err := cmd.Output()
	var link consolev1.CreateLinkResponse
	err = cmp.Or(err, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, &link))
	at, badURL := url.Parse(link.GetUrl()) // its path is a secret, which must stay out of a container's log
	if err = cmp.Or(err, badURL); err != nil {
		c.host.say("\nThe web console is not available, which does not affect mail:\n  %s", cmp.Or(strings.TrimSpace(said.String()), err.Error()))
		return
	}
	switch local := link.GetLoopbackAddress(); {
	case local != "" && c.host.inImage:
		c.host.say("\nThe web console listens only inside the container. To open it, see %s.", c.host.manual("containers.md"))
	case local != "":
		c.host.say("\nThe web console listens only on %s. To use it from your own computer:", local)
		c.host.say("- Run 'ssh -N -L %s:%[1]s %s' there, and leave it running.", local, cmp.Or(address, c.host.certifiedName(), link.GetNode()))
		c.host.say("- Run 'postroadctl console' on this host, and open the link that it prints.")
	default:
		c.host.say("\nThe web console is at https://%s/", net.JoinHostPort(cmp.Or(address, at.Hostname()), at.Port()))
		if sum := link.GetCertificateSha256(); sum != "" {
			c.host.say("- Your browser will warn of the certificate. Accept it if it has this SHA-256 fingerprint:\n  %s", sum)
		}
		c.host.say("- To create a console user, run 'postroadctl user password %s --role admin'.", user)
	}
}
