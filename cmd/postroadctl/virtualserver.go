package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

func virtualServerList(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "list [NAME]",
		Short: "List the virtual servers, where they listen, and why any of them does not work",
		Long: `List the virtual servers (SMTP listeners) of all nodes.

STATE is running, paused, stopped, degraded or failed. A virtual server is degraded if a part of it
does not work, or if it still runs with earlier settings because the current ones cannot be used. It
has failed if nothing of it works.

SENDS shows which mail leaves with the virtual server's settings outbound, retry and smartHost. "by
default" marks the virtual server that its server normally sends with, and "over" names the
connectors that use this virtual server instead.`,
		Args: cobra.MaximumNArgs(1),
		RunE: c.run(func(ctx context.Context, args []string) error {
			req := &nodev1.ObjectsRequest{Kind: directory.KindVirtualServer, AllNodes: true}
			if len(args) > 0 {
				req.Name = args[0]
			}
			resp, err := nodev1.NewNodeServiceClient(c.conn).Objects(ctx, req)
			if err != nil {
				return err
			}
			silent := c.missing(resp.GetMissing())
			if req.Name != "" && len(resp.GetObjects()) == 0 && silent == nil {
				return status.Errorf(codes.NotFound, "no node runs a virtual server called %s; `postroadctl get VirtualServer` lists them", req.Name)
			}
			return cmp.Or(c.answerTable(resp, view.VirtualServers(resp.GetObjects(), time.Now())), silent)
		}),
	}
}

// virtualServerState makes a command that writes another state into the object;
// the nodes follow the directory.
func virtualServerState(c *cli, verb, short, long string, state directoryv1.RunState) *cobra.Command {
	return &cobra.Command{
		Use:   verb + " NAME...",
		Short: short,
		Long:  long,
		Args:  cobra.MinimumNArgs(1),
		RunE: c.run(func(ctx context.Context, args []string) error {
			d := directoryv1.NewDirectoryServiceClient(c.conn)
			var objs []*directoryv1.Object
			for _, name := range args {
				got, err := d.Get(ctx, &directoryv1.GetRequest{Kind: directory.KindVirtualServer, Name: name})
				if err != nil {
					return err
				}
				for _, o := range got.GetObjects() {
					// The object keeps its revision, so Apply fails if somebody else changes it meanwhile.
					o.GetVirtualServer().State = state
					objs = append(objs, o)
				}
			}
			resp, err := d.Apply(ctx, &directoryv1.ApplyRequest{Objects: objs, Edited: true})
			if err != nil {
				return refused(err)
			}
			text := ""
			for _, ch := range resp.GetChanges() {
				text += fmt.Sprintf("%s %s\n", view.ChangedObject(ch), view.Word(ch.GetAfter().GetVirtualServer().GetState().String(), "RUN_STATE_"))
			}
			return c.answerText(resp, text)
		}),
	}
}

func virtualServerCommand(c *cli) *cobra.Command {
	return group("virtualserver", "List, start, pause or stop SMTP listeners",
		virtualServerList(c),
		virtualServerState(c, "start", "Start listening and accept connections",
			"Set the state of virtual servers to started. 'virtualserver list' then shows them as running.", directoryv1.RunState_RUN_STATE_STARTED),
		virtualServerState(c, "pause", "Refuse new connections, but let open ones continue",
			"Set the state of virtual servers to paused. They refuse new connections with 421, and open\nconnections continue.",
			directoryv1.RunState_RUN_STATE_PAUSED),
		virtualServerState(c, "stop", "Stop listening, and close each connection after its current message",
			"Set the state of virtual servers to stopped. They stop listening, and close each open connection\nafter its current message.",
			directoryv1.RunState_RUN_STATE_STOPPED),
	)
}
