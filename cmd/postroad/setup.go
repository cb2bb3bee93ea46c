package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/cmd/postroad/setup"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/store/textfile"
)

func initCommand() *cobra.Command {
	var a setup.Answers
	var file string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Set up the first host of a new organisation",
		Long: `Turn this host into a working mail server, the first of a new organisation. Run the command as root.

With --provider, the command sets up a relay in front of Microsoft 365, Google or Amazon SES. It
tests authentication, and shows how to send a test message. A failed test is reported with its
fix, and does not change the exit code. A relay with neither --provider nor --smart-host queues its
mail until you apply a connector.

The command creates the certificate authority, the certificates, the files in /etc/postroad and the
first administrator's context for postroadctl, and starts the services. For an Internet host, it
also creates a DKIM key, prints the DNS records to publish, and runs "postroadctl doctor". The findings
of doctor do not change the exit code.

The command also creates the recovery key, which decrypts the automatic backups, and shows it once. With
--foreground, or if the output is not a terminal, it writes the key to /etc/postroad/recovery.key
instead, so that no log gets it. "postroadctl recovery show" then shows the key and deletes the file.

At a terminal, the command prompts for settings, unless --domain, --hostname and --admin are all
given. It overwrites nothing. After a failure, run it again, and it continues where it stopped.

Without systemd, as in a container, add --foreground. The command then runs etcd and the node until
SIGTERM or SIGINT. The same command starts them again later.

Each flag can also come from the environment, such as --relay-networks from POSTROAD_RELAY_NETWORKS.
A container applies changed variables at its next start, all or none, and a changed secret
while it runs. A variable with a mistyped name is reported, also by doctor. Outside a container,
"postroad reconfigure" changes a setting later.`,
		Example: `  postroad init
  postroad init --domain example.com --hostname mail.example.com --admin ada
  postroad init --domain example.com --hostname mail.example.com --admin ada --channel slack --channel-url-file slack.url
  postroad init --domain example.com --hostname relay.example.com --admin ada \
      --type relay --smart-host smtp.example.net --relay-networks 10.1.0.0/16
  postroad init --domain example.com --hostname relay.example.com --admin ada --relay-networks 10.1.0.0/16 \
      --provider gmail --sender devices@example.com --provider-secret-file gmail.password`,
		Args:    cobra.NoArgs,
		PreRunE: flagsFromEnvironment,
	}
	host := hostFlags(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		ctx, h := host()
		h.File = file
		return setup.Init(ctx, h, a)
	}
	f := cmd.Flags()
	f.StringVar(&file, "file", "", "with --foreground, apply this file or folder at each start and when it changes, or none to end that "+
		"(default in a container: /etc/postroad/organization.yaml, if it is mounted)")
	changeableFlags(f, &a)
	f.StringVar(&a.Hostname, "hostname", "", "full name of this host in DNS (default: the system's host name, in your mail domain if it has no dot)")
	f.StringVar(&a.Address, "address", "", "IP address at which other nodes reach this host; needed only if its name does not resolve yet")
	f.StringVar(&a.Type, "type", "", "internet for a host that has mailboxes and receives Internet mail, or relay for an inside relay (default internet, or relay with --provider)")
	f.StringVar(&a.Organization, "organization", "", "name of the organisation (default: the first part of the domain)")
	f.StringVar(&a.Server, "name", "", "name of this host's Server object (default: the first part of the host name)")
	f.StringVar(&a.Group, "group", "", "name of this host's routing group, that is, its site (default office)")
	return cmd
}

func reconfigureCommand() *cobra.Command {
	var a setup.Answers
	var options setup.ReconfigureOptions
	cmd := &cobra.Command{
		Use:   "reconfigure",
		Short: "Change the provider, its secret, or another setting of init",
		Long: `Change settings that "postroad init" has made, without a restart. Run the command as root.

Give only the flags that change. A flag that you leave out keeps its value, and the value none removes
a setting. With another --provider, the user, tenant, client ID, region and smart host of the old
provider are removed.

The command first authenticates with the new provider or secret. If that fails, it changes nothing. It then
prints the same diff, warnings and route preview as "postroadctl patch", makes the whole change at
once, and retries queued mail. It refuses a change that would leave queued mail without a route, unless
you add --force. If the node reaches the provider through a proxy, give this command the same HTTPS_PROXY.

While the node is stopped, the command needs only etcd, and names the checks that it skips. A change
that could leave queued mail without a route then needs --force.

A field that somebody has changed with postroadctl or in the console keeps its value. If a flag
asks for another value, the command names both values and changes nothing, unless you add --overwrite.
--relay-networks is the whole list. Virtual servers that "postroadctl node add" has copied for
further hosts keep their own lists.

Run the command on the host on which init ran. It changes only the connector internet, and names the
hosts that need a new file. With only --provider-secret-file, it works on every host: it replaces the
file that the host's own connectors to the provider read, after a test of each. A host without such a
connector needs no secret, and nothing changes. A container follows its variables instead.`,
		Example: `  postroad reconfigure --provider-secret-file provider.secret
  postroad reconfigure --provider amazon-ses --provider-region eu-west-1 --provider-user AKIAEXAMPLE \
      --provider-secret-file provider.secret
  postroad reconfigure --relay-networks 10.1.0.0/16,10.2.0.0/16`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseEmptyFlags(cmd.Flags()); err != nil {
				return err
			}
			return setup.Reconfigure(cmd.Context(), &setup.Host{Out: cmd.OutOrStdout(), Log: cmd.ErrOrStderr()}, a, options)
		},
	}
	f := cmd.Flags()
	changeableFlags(f, &a)
	f.Lookup("admin").Usage = "user name of the person who gets the postmaster's mail of a relay"
	f.BoolVar(&options.Overwrite, "overwrite", false, "give up changes by hand that conflict with the flags")
	f.BoolVar(&options.Force, "force", false, "make the change even if queued mail would lose its route")
	f.BoolVar(&options.DryRun, "dry-run", false, "change nothing; test the provider, and show the change and its effect on mail")
	return cmd
}

// refuseEmptyFlags keeps an empty value, as from an unset shell variable, from passing for a flag that was left out.
func refuseEmptyFlags(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "string" && strings.TrimSpace(f.Value.String()) == "" {
			err = errors.New("--" + f.Name + ": the value is empty; give none to remove the setting, or leave the flag out to keep it")
		}
	})
	return err
}

// changeableFlags adds the flags that init and reconfigure share.
func changeableFlags(f *pflag.FlagSet, a *setup.Answers) {
	f.StringVar(&a.Domain, "domain", "", "your mail domain")
	f.StringVar(&a.SmartHost, "smart-host", "", "HOST or HOST:PORT of the smart host for all outbound mail; with --provider, it replaces the provider's usual host")
	providerFlags(f, a)
	f.StringVar(&a.RelayNetworks, "relay-networks", "", "addresses, networks and ranges that may relay without a password, separated by commas")
	f.StringVar(&a.Admin, "admin", "", "user name of the first administrator, who also gets the postmaster's mail (default: the user who runs sudo)")
	f.BoolFunc("acme-agree-to-terms",
		"get a public certificate by ACME on port 80, and agree to the authority's terms of service (Let's Encrypt: https://letsencrypt.org/repository/)",
		func(value string) error { a.ACME = value; return nil })
	f.StringVar(&a.ACMEURL, "acme-url", "", "URL of the ACME directory of another authority than Let's Encrypt")
	f.StringVar(&a.Channel, "channel", "", "type of the channel for alerts: slack, teams, ntfy, webhook, mail or heartbeat")
	f.StringVar(&a.ChannelURLFile, "channel-url-file", "", "file with the channel's URL, which the command copies for the node")
	f.StringVar(&a.ChannelTo, "channel-to", "", "address that gets the alerts of --channel mail")
}

func providerFlags(f *pflag.FlagSet, a *setup.Answers) {
	f.StringVar(&a.Provider, "provider", "", "make this host a relay in front of a provider: "+strings.Join(setup.Providers(), ", "))
	f.StringVar(&a.Sender, "sender", "", "address that replaces the sender of relayed mail; authenticated clients keep theirs if the provider allows it")
	f.StringVar(&a.ProviderUser, "provider-user", "", "mailbox or SMTP user name for authentication to the provider or smart host (default: the sender)")
	f.StringVar(&a.ProviderSecretFile, "provider-secret-file", "", "file with the password, the client secret, Google's JSON key, "+
		"or a certificate and its key for Microsoft 365; the command copies it for the node")
	f.StringVar(&a.ProviderTenant, "provider-tenant", "", "ID or domain of your Microsoft 365 tenant, for OAuth")
	f.StringVar(&a.ProviderClientID, "provider-client-id", "", "application (client) ID in Microsoft Entra, for OAuth")
	f.StringVar(&a.ProviderRegion, "provider-region", "", "AWS region of --provider amazon-ses, such as eu-west-1")
}

func joinCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "join [TOKEN]",
		Short: "Add this host to an existing organisation",
		Long: `Add this host to an organisation. "postroadctl node add" prints the token. Run the command as root.

The command makes this host's private keys, exchanges the token for certificates, and writes the
files in /etc/postroad. It starts the node, and a member of etcd if the token was made with --etcd.
It ends with "postroadctl doctor", whose findings do not change the exit code.

After a failure, run the command again with the same token, and it continues where it stopped.

Without systemd, as in a container, add --foreground. The command then runs the services until
SIGTERM or SIGINT. The same command starts them again later, with or without the used token.

Each flag can also come from the environment, such as --token-file from POSTROAD_TOKEN_FILE.`,
		Args:    cobra.MaximumNArgs(1),
		PreRunE: flagsFromEnvironment,
	}
	host := hostFlags(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		token := strings.Join(args, "")
		if file != "" {
			if token != "" {
				return errors.New("give either TOKEN or --token-file, not both")
			}
			if token, err = readToken(file); err != nil {
				return fmt.Errorf("--token-file: %w", err)
			}
		}
		ctx, h := host()
		return setup.Join(ctx, h, strings.TrimSpace(token))
	}
	cmd.Flags().StringVar(&file, "token-file", "", "read the token from this file, so that the list of processes does not show it")
	return cmd
}

func readToken(file string) (string, error) {
	if _, err := issuer.ParseToken(file); err == nil { // the error of os.Open would repeat it
		return "", errors.New("must name a file, and not be the token itself")
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, 64<<10))
	return string(textfile.Unmark(text)), err
}

// hostFlags adds the flags that init and join share. The result describes the host once the command runs.
func hostFlags(cmd *cobra.Command) func() (context.Context, *setup.Host) {
	h := new(setup.Host)
	cmd.Flags().BoolVar(&h.Foreground, "foreground", false, "run the services until this command is stopped, in place of systemd")
	return func() (context.Context, *setup.Host) {
		h.Strays = strayVariables()
		h.Out, h.Log = cmd.OutOrStdout(), cmd.ErrOrStderr()
		if _, err := unix.IoctlGetTermios(int(os.Stdin.Fd()), unix.TCGETS); err == nil {
			h.Terminal = os.Stdin
		}
		// The services follow their files by themselves.
		return onHangup(cmd.Context(), func() {}), h
	}
}
