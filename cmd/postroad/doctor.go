package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/cmd/postroad/setup"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
)

// The configuration file and the user of the packaged service.
const (
	packagedConfig = "/etc/postroad/node.yaml"
	packagedUser   = "postroad"
)

func doctorCommand() *cobra.Command {
	var path, name, format string
	var all bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose why the node on this host does not start",
		Long: `Check what the node on this host needs: its configuration file, certificates, password files,
data folder, disk, ports and etcd. The node need not be running, and nothing is changed. For a
node that runs, "postroadctl doctor" checks much more.

Run the command as root or as the node's user. Root makes the checks as the node's user, because
root itself can read every file. By default, that user is postroad for /etc/postroad/node.yaml,
and the owner of the data folder for any other configuration file.

The exit code is 1 if a check fails. Warnings do not change it.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if format != "text" && format != "json" {
				return fmt.Errorf("--output %q: must be text or json", format)
			}
			if !cmd.Flags().Changed("config") {
				path = setup.RunningNodeConfig(container.Current().Etc)
			}
			as, err := nodeUser(name, path)
			if err != nil {
				return err
			}
			if err := become(as); err != nil {
				return err
			}
			m, runs := node.Diagnose(cmd.Context(), path)
			text := view.HostDiagnosis(m, as.Username, runs, all)
			if format == "json" {
				text = protojson.MarshalOptions{Multiline: true, Indent: "  ", UseProtoNames: true, EmitUnpopulated: true}.Format(m) + "\n"
			}
			_, err = cmd.OutOrStdout().Write(mail.Visible([]byte(text)))
			return cmp.Or(err, doctor.Failed(m.GetFindings()))
		},
	}
	cmd.Flags().StringVar(&path, "config", packagedConfig, "the node's configuration file")
	cmd.Flags().StringVar(&name, "user", "", "the user who runs the node")
	cmd.Flags().BoolVar(&all, "all", false, "also show the checks that passed or were skipped")
	cmd.Flags().StringVarP(&format, "output", "o", "text", "output format: text or json")
	return cmd
}

// nodeUser returns the user who runs the node of a configuration file.
func nodeUser(name, path string) (*user.User, error) {
	if name != "" {
		u, err := user.Lookup(name)
		if err != nil {
			return nil, fmt.Errorf("--user: %w", err)
		}
		return u, nil
	}
	if u, err := user.Lookup(packagedUser); err == nil && path == packagedConfig {
		return u, nil
	}
	uid, gid := os.Geteuid(), os.Getegid()
	if c, err := node.LoadConfig(path); err == nil {
		// Another user may well write to a folder of root's, as in a container's volume.
		var st syscall.Stat_t
		if syscall.Stat(c.Data, &st) == nil && st.Uid != 0 {
			uid, gid = int(st.Uid), int(st.Gid)
		}
	}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u, nil
	}
	return &user.User{Username: strconv.Itoa(uid), Uid: strconv.Itoa(uid), Gid: strconv.Itoa(gid)}, nil
}

// become gives up root for good. Any other user would see faults that the node does not have.
func become(u *user.User) error {
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	switch os.Geteuid() {
	case uid:
		return nil
	case 0:
	default:
		return fmt.Errorf("the node runs as the user %s; run this command as that user or as root, or name another user with --user", u.Username)
	}
	groups := []int{gid}
	ids, _ := u.GroupIds() // a user without an entry has no further groups
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil {
			groups = append(groups, n)
		}
	}
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("cannot become the user %s: %w; run this command as that user", u.Username, err)
	}
	return nil
}
