package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/outbound/hostusers"
)

func localDeliveryCommand() *cobra.Command {
	var config, socket, store string
	cmd := &cobra.Command{
		Use:   "local-delivery",
		Short: "Deliver mail to the users of this host",
		Long: `Deliver mail to the users of this host: into /var/mail, into their home folders, or to a command
such as procmail. The service postroad-local runs this command as root.

The command takes mail by LMTP on a socket that only root and the user postroad can use. Name that
socket in localDelivery of the Server. Without a configuration file, mail goes to /var/mail/USER.`,
		Example: "  postroad local-delivery --config /etc/postroad/local.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if store != "" {
				return hostusers.Store(store, cmd.InOrStdin())
			}
			if os.Geteuid() != 0 {
				return errors.New("only root can deliver to other users; run `systemctl enable --now postroad-local`")
			}
			c, err := hostusers.ReadConfig(config)
			if err != nil {
				return configError{err}
			}
			self, err := os.Executable()
			if err != nil {
				return err
			}
			return serveLocal(cmd.Context(), hostusers.Agent{Config: c, Store: []string{self, cmd.Name(), "--store"}}, socket)
		},
	}
	cmd.Flags().StringVar(&config, "config", hostusers.ConfigFile, "the file that says where the mail goes; it need not exist")
	cmd.Flags().StringVar(&socket, "socket", hostusers.Socket, "the path of the LMTP socket")
	cmd.Flags().StringVar(&store, "store", "", "add standard input to this mailbox; the command runs itself this way for each delivery")
	_ = cmd.Flags().MarkHidden("store")
	return cmd
}

// serveLocal serves each transport, and then the users. So all sockets are there once that of the users is.
func serveLocal(ctx context.Context, agent hostusers.Agent, socket string) error {
	serving, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var agents sync.WaitGroup
	for _, name := range append(slices.Sorted(maps.Keys(agent.Config.Transports)), "") {
		own, path := agent, socket
		own.Transport = name
		if name != "" {
			path = hostusers.TransportSocket(socket, name)
		}
		l, err := listenForNode(path)
		if err != nil {
			stop(err)
			break
		}
		agents.Go(func() { stop(own.Serve(serving, l)) })
	}
	agents.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(serving)
}

// listenForNode opens a socket that no other user can reach at any moment.
func listenForNode(socket string) (net.Listener, error) {
	node, err := user.Lookup("postroad") // not the group, which also has the member of etcd
	if err != nil {
		return nil, fmt.Errorf("%w; install the package postroad, or add the user", err)
	}
	uid, _ := strconv.Atoi(node.Uid) // it is a number on Unix
	if err := os.MkdirAll(filepath.Dir(socket), 0o755); err != nil {
		return nil, err
	}
	if conn, err := net.Dial("unix", socket); err == nil {
		return nil, errors.Join(fmt.Errorf("another process listens on %s; stop it first", socket), conn.Close())
	} else if info, err := os.Lstat(socket); err == nil && info.Mode().Type() == os.ModeSocket {
		_ = os.Remove(socket) // Listen reports a socket that stays
	}
	syscall.Umask(0o077) // the commands inherit it, as they do from Postfix
	l, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	return l, os.Chown(socket, uid, 0)
}
