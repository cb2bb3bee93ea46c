package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory/layout"
)

func userCommand(c *cli) *cobra.Command {
	cmd := group("user", "Manage users and their roles",
		userAdd(c), userPassword(c), userList(c), userRenew(c), userRemove(c), userWhoAmI(c))
	cmd.Long = `A user is a person or a script that runs postroadctl. Each user has a certificate with one role:

  viewer    may look at everything except secrets and the content of mail
  operator  may look, act on queues and send probes
  helpdesk  may look, resend mail, and keep devices, passwords, aliases and the members of groups
  admin     may do everything

A person who only uses the web console needs no certificate; see 'user password'.
The people who sign in to send mail are not users in this sense; see the kind Account.`
	return cmd
}

func userRole(typed string) (trust.Role, error) {
	role := trust.Role(strings.ToLower(typed))
	if role == "administrator" {
		role = trust.RoleAdmin
	}
	if !role.IsPerson() {
		return "", &failure{fmt.Errorf("--role %s: must be viewer, operator, helpdesk or admin", typed), exitUsage}
	}
	return role, nil
}

// usersOf returns the certificates of all users, or of the one with that name.
func usersOf(all *trustv1.ListResponse, name string) []*trustv1.Certificate {
	return slices.DeleteFunc(slices.Clone(all.GetCertificates()), func(k *trustv1.Certificate) bool {
		return !trust.Role(k.GetRole()).IsPerson() || name != "" && !strings.EqualFold(k.GetName(), name)
	})
}

func userList(c *cli) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the users with their roles, certificates and passwords",
		Long: `List the users' certificates, and the people who have a password for the web console. Nodes keep no
list of certificates, so the command reads the copies in the CA's folder, and asks a node which of
them are withdrawn.`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			passwords, err := c.consoleUsers(ctx)
			if err != nil {
				c.warn([]string{"the passwords for the web console are not listed: " + status.Convert(err).Message()})
			}
			if c.caFolder() == "" {
				const cure = "run the command on the host that has that folder, and name it with --ca-dir"
				if len(passwords) == 0 {
					return errors.New("only the CA's folder lists the users; " + cure)
				}
				c.warn([]string{"only the CA's folder lists all certificates; " + cure})
			}
			listed, _, err := c.listCertificates(ctx)
			if err != nil {
				return err
			}
			users := usersOf(listed, "")
			now := time.Now()
			if !all {
				users = slices.DeleteFunc(users, func(k *trustv1.Certificate) bool { return k.GetWithdrawal() != nil })
			}
			return c.answerUsers(users, passwords, now)
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also list the certificates that were withdrawn")
	c.caDirFlag(cmd)
	return cmd
}

// answerUsers prints the fields of a [trustv1.ListResponse], and console_users beside them.
func (c *cli) answerUsers(certificates []*trustv1.Certificate, passwords layout.Layout, now time.Time) error {
	text, err := forPrograms().Marshal(&trustv1.ListResponse{Certificates: certificates})
	answer := map[string]any{}
	people := []map[string]string{}
	if err = cmp.Or(err, json.Unmarshal(text, &answer)); err != nil {
		return err
	}
	t := view.Users(certificates, now)
	for _, o := range passwords {
		name := o.GetMetadata().GetName()
		role := consoleRole(o)
		people = append(people, map[string]string{"name": name, "role": role})
		t.Add(name, role, "-", "-", "console password", "-")
	}
	answer["console_users"] = people
	return c.answerValue(answer, t)
}

func userRemove(c *cli) *cobra.Command {
	var only string
	var w withdrawing
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Revoke all certificates of a user, and delete the password for the web console",
		Long: `Withdraw all certificates that were issued for a user until now. Nodes refuse them within ten
seconds, on open connections too. This cannot be undone, but 'user add' can give the same name a
new certificate. You cannot remove yourself.

The command also deletes the ConsoleUser of that name, which ends the person's sessions in the web
console. A person who signs in through a SignIn must be removed at the provider or in the LDAP directory.

The command does not need the CA's key, but without the CA's folder it needs --role. The exit code is
6 if a node has not confirmed the change; that node learns of it when it reaches etcd again.`,
		Args: needs("NAME"),
		RunE: c.runLong(func(whole context.Context, args []string) error {
			ctx, cancel := context.WithTimeout(whole, c.timeout)
			defer cancel()
			listed, known, err := c.listCertificates(ctx)
			if err != nil {
				return err
			}
			password, err := c.passwordToRemove(ctx, args[0], only)
			if err != nil {
				return err
			}
			targets, err := withdrawalsOfUser(listed, args[0], only)
			switch {
			case err != nil && password == "":
				return err
			case err != nil:
				if c.caFolder() == "" {
					c.warn([]string{"without the CA's folder, no certificate is withdrawn; if " + password + " has one, run the command with its --role"})
				}
				return c.removePassword(whole, w, password, c.answerText)
			case password != "":
				c.warn([]string{password + " also has a password for the web console, which is deleted with the certificates"})
			}
			done, err := c.withdraw(whole, w, targets, known)
			if password == "" || err != nil && !done {
				return err
			}
			w.yes = w.yes || done
			// The withdrawal is the answer, and a program that reads it expects no second document.
			aside := func(_ proto.Message, text string) error { return printText(c.stderr, text) }
			return errors.Join(c.removePassword(whole, w, password, aside), err)
		}),
	}
	cmd.Flags().StringVar(&only, "role", "", "remove only the certificates and the password with this role; the name need not be listed")
	w.flags(c, cmd, "user removed")
	return cmd
}

// withdrawalsOfUser returns the withdrawals that remove a user. A name that is not listed needs a role, so
// that a mistyped name does not pass for a success.
func withdrawalsOfUser(listed *trustv1.ListResponse, name, only string) (targets []*trustv1.Withdrawal, err error) {
	var role trust.Role
	if only != "" {
		if role, err = userRole(only); err != nil {
			return nil, err
		}
	}
	for _, k := range usersOf(listed, name) {
		same := func(w *trustv1.Withdrawal) bool { return w.GetRole() == k.GetRole() && w.GetName() == k.GetName() }
		if (role == "" || k.GetRole() == string(role)) && !slices.ContainsFunc(targets, same) {
			targets = append(targets, &trustv1.Withdrawal{Role: k.GetRole(), Name: k.GetName()})
		}
	}
	switch {
	case len(targets) > 0:
		return targets, nil
	case role != "":
		return []*trustv1.Withdrawal{{Role: string(role), Name: name}}, nil
	}
	return nil, &failure{fmt.Errorf("no user %q is known on this host; 'postroadctl user list' shows the names. "+
		"Without the CA's folder, write the name exactly and add its --role", name), exitNotFound}
}

// caller is the answer of 'user whoami'.
type caller struct {
	User          string `json:"user"`
	Role          string `json:"role"`
	Organization  string `json:"organization"`
	ExpiresUnixMs int64  `json:"expires_unix_ms,string"`
	Context       string `json:"context"`
	Node          string `json:"node"`
}

func userWhoAmI(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "whoami",
		Short: "Show your name, your role and the node that answers you",
		Long: `Show the name and the role in your certificate, when it expires, and which node answers you. Without
a certificate, at a node's socket, the role is "local".`,
		Args: needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			node, err := nodev1.NewNodeServiceClient(c.conn).Status(ctx, &nodev1.StatusRequest{})
			if err != nil {
				return err
			}
			me := caller{User: fmt.Sprintf("uid %d", os.Getuid()), Role: "local", Node: node.GetName()}
			expires := ""
			if c.me != nil {
				me.User = c.me.Name.Name
				me.Role = string(c.me.Name.Role)
				me.Organization = c.me.Name.Organization
				me.ExpiresUnixMs = c.me.NotAfter().UnixMilli()
				expires = c.me.NotAfter().Local().Format(time.DateOnly)
			}
			if c.context != nil {
				me.Context = c.context.Name
			}
			t := view.NewTable("USER", "ROLE", "ORGANIZATION", "EXPIRES", "CONTEXT", "NODE")
			t.Add(me.User, me.Role, cmp.Or(me.Organization, "-"), cmp.Or(expires, "-"), cmp.Or(me.Context, "-"), me.Node)
			return c.answerValue(me, t)
		}),
	}
}

// warnOfExpiry reminds the caller of a certificate that ends soon. A certificate that was made for
// a short time is named only in the last third of it.
func (c *cli) warnOfExpiry(now time.Time) {
	if c.me == nil {
		return
	}
	cert := c.me.Certificate().Leaf
	if cert.NotAfter.Sub(now) > min(verify.WarnOfCertificate, cert.NotAfter.Sub(trust.IssuedAt(cert))/3) {
		return
	}
	advice := "issue it again with 'postroad ca issue'"
	if c.context != nil && c.files == (trust.Files{}) {
		advice = c.context.RenewalAdvice()
	}
	c.warn([]string{fmt.Sprintf("your certificate expires on %s; %s", cert.NotAfter.Local().Format("2006-01-02 at 15:04"), advice)})
}
