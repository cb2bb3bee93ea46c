package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

func deviceCommand(c *cli) *cobra.Command {
	return group("device", "Manage the printers and applications that may relay by IP address",
		deviceList(c), deviceAllow(c), deviceRemove(c), deviceBlock(c), deviceUnblock(c))
}

func (c *connection) devices(ctx context.Context) (*trackingv1.ListDevicesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	m, err := trackingv1.NewDeviceServiceClient(c.conn).ListDevices(ctx, &trackingv1.ListDevicesRequest{})
	return m, err
}

func deviceList(c *cli) *cobra.Command {
	var only string
	cmd := &cobra.Command{
		Use:   "list [SEARCH]",
		Short: "Show which devices may relay, what they have sent, and which were refused",
		Long: `Show the devices, the clients that were refused in the last seven days, the addresses without a name
that have sent from relay.networks, and those networks. SEARCH is an IP address, a network, or a
part of a name, an owner or a note. Blocked clients are named on standard error.

The state is "silent" only if all nodes have recorded the last 90 days without any mail from the
device. While records are missing, the state is "not known". NEEDS has the allowances of oldDevices
that the last message needed. The exit code is 6 if a node did not answer.`,
		Example: "  postroadctl device list\n  postroadctl device list 10.1.0.0/24\n  postroadctl device list --only silent",
		Args: func(cmd *cobra.Command, args []string) error {
			if only != "" && !slices.Contains(view.DeviceLists(), only) {
				return fmt.Errorf("--only %s: must be one of %s", only, strings.Join(view.DeviceLists(), ", "))
			}
			return needs("SEARCH")(cmd, append(args, "")[:max(len(args), 1)])
		},
		RunE: c.run(func(ctx context.Context, args []string) error {
			m, err := c.devices(ctx)
			if err != nil {
				return err
			}
			found := view.SearchDevices(m, cmp.Or(args...))
			err = c.printDevices(found, only)
			c.note(view.BlockLines(view.BlocksOfDevices(found)))
			if only == "" || only == "refused" {
				c.note(view.RefusedCures(found.GetRefused()))
			}
			return cmp.Or(err, c.missing(m.GetMissing()))
		}),
	}
	cmd.Flags().StringVar(&only, "only", "", "show one list: "+strings.Join(view.DeviceLists(), ", "))
	return cmd
}

func (p *printer) printDevices(m *trackingv1.ListDevicesResponse, only string) error {
	now := time.Now()
	table := func(list string) view.Table { return view.AllowedTable(list, view.DevicesIn(m, list), now) }
	switch only {
	case "":
		return p.answerTables(m, table("allowed"), view.RefusedTable(m.GetRefused(), now), table("unnamed"), table("networks"))
	case "refused":
		return p.answerTable(&trackingv1.ListDevicesResponse{Refused: m.GetRefused(), Missing: m.GetMissing()}, view.RefusedTable(m.GetRefused(), now))
	}
	listed := map[*trackingv1.Allowed]bool{}
	for _, a := range view.DevicesIn(m, only) {
		listed[a] = true
	}
	among := func(all []*trackingv1.Allowed) []*trackingv1.Allowed {
		return slices.DeleteFunc(slices.Clone(all), func(a *trackingv1.Allowed) bool { return !listed[a] })
	}
	return p.answerTable(&trackingv1.ListDevicesResponse{
		Devices: among(m.GetDevices()), Networks: among(m.GetNetworks()), Unnamed: among(m.GetUnnamed()), Missing: m.GetMissing(),
	}, table(only))
}

// deviceEdit completes a command that changes one device.
func deviceEdit(c *cli, cmd *cobra.Command, plan func(context.Context, layout.Layout, []string) (layout.Edit, error)) *cobra.Command {
	var how editing
	how.flags(cmd)
	cmd.RunE = c.runLong(func(ctx context.Context, args []string) error {
		l, err := c.readLayout(ctx, false)
		if err != nil {
			return err
		}
		e, err := plan(ctx, l, args)
		if err != nil {
			return unplanned(err)
		}
		done, err := client.Edit(ctx, c.timeout, c.conn, e, how.reason, how.dryRun)
		if err != nil {
			return refused(err)
		}
		c.warn(done.GetWarnings())
		c.note(e.Notes)
		return c.answerText(done, cmp.Or(view.ObjectChanges(done.GetChanges(), view.DryRunMark(how.dryRun)), "Nothing changes.\n"))
	})
	return cmd
}

func deviceAllow(c *cli) *cobra.Command {
	d := &directoryv1.Device{}
	cmd := deviceEdit(c, &cobra.Command{
		Use:   "allow NAME ADDRESS...",
		Short: "Let a device relay without a password",
		Long: `Give a device a name, and let it send to any address without a password. ADDRESS is an IP address,
a network with a length or a subnet mask, or a range written first-last. If a device has the name
already, it gets the further addresses. 'edit Device NAME' takes an address away.

The device may relay at all virtual servers with the preset relay or with relay.only. Any other
virtual server, such as one for Internet mail, takes it only if --virtual-server names that one.`,
		Example: "  postroadctl device allow scanner-2 10.1.0.40 --owner Facilities --note 'Second floor'",
		Args: func(cmd *cobra.Command, args []string) error {
			return needs("NAME", "ADDRESS")(cmd, args[:min(len(args), 2)])
		},
	}, func(_ context.Context, l layout.Layout, args []string) (layout.Edit, error) {
		var err error
		if d.Addresses, err = directory.SplitClients(strings.Join(args[1:], " ")); err != nil {
			return layout.Edit{}, withCode(fmt.Errorf("ADDRESS %w", err), exitUsage)
		}
		e, err := l.AllowDevice(args[0], d)
		return e, withCode(err, exitUsage)
	})
	cmd.Flags().StringVar(&d.Owner, "owner", "", "the person or team to ask before the device is removed")
	cmd.Flags().StringVar(&d.Note, "note", "", "free text, such as the room or a ticket number")
	cmd.Flags().StringSliceVar(&d.VirtualServers, "virtual-server", nil, "the virtual servers at which the device may relay, in place of the default ones")
	return cmd
}

func deviceRemove(c *cli) *cobra.Command {
	return deviceEdit(c, &cobra.Command{
		Use:   "remove NAME",
		Short: "Stop a device from relaying",
		Long: `Delete a device, and say when it last sent mail and whether relay.networks still lets it relay.
'directory undo' brings the device back with its records.`,
		Args: needs("NAME"),
	}, func(ctx context.Context, l layout.Layout, args []string) (layout.Edit, error) {
		o, err := l.Find(directory.KindDevice, args[0])
		if err != nil {
			return layout.Edit{}, err
		}
		e := layout.Edit{Delete: []*directory.Object{o}}
		m, _ := c.devices(ctx) // the removal does not depend on the records
		for _, a := range m.GetDevices() {
			if a.GetName() == o.GetMetadata().GetName() {
				e.Notes = view.DeviceRemoval(a, time.Now())
			}
		}
		return e, nil
	})
}
