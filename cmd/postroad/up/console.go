package up

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
)

// placeConsole chooses the node that serves the web console. The default is the last by name,
// which in the demo is in Paris and so outlives the tour's failures in Berlin.
func (o *organization) placeConsole(opt Options) error {
	i := len(o.servers) - 1
	switch {
	case opt.Console != "":
		if i = slices.IndexFunc(o.servers, func(s server) bool { return strings.EqualFold(s.name, opt.Console) }); i < 0 {
			return fmt.Errorf("--console %s: the organisation has no such Server; name one, such as %s", opt.Console, o.servers[0].name)
		}
	case opt.Quiet || opt.Once:
		return nil
	}
	o.servers[i].console = o.spare
	return nil
}

// showConsole prints a link to the web console, if a node serves it.
func (c *cluster) showConsole(ctx context.Context) {
	i := slices.IndexFunc(c.org.servers, func(s server) bool { return s.console != "" })
	if i < 0 {
		return
	}
	link, err := c.consoleLink(ctx, c.org.servers[i].name)
	switch {
	case err == nil:
		fmt.Fprintf(c.opt.Stdout, "Open the web console: %s\nThe link works once, within two minutes. For a new one, run: %s console\n\n", link, c.ctl())
	case ctx.Err() == nil:
		c.say("no web console: %s", status.Convert(err).Message())
	}
}

func (c *cluster) consoleLink(ctx context.Context, node string) (string, error) {
	id, err := trust.Load(c.at.identity(operator))
	if err != nil {
		return "", err
	}
	conn, err := grpc.NewClient("unix:"+c.at.socket(node), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	link, err := client.ConsoleLink(ctx, conn, id, time.Now())
	return link.GetUrl(), err
}
