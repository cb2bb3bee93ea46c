package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/migration/replay"
	"github.com/postroad/postroad/node/admin/client"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// replaying is the command line of replay.
type replaying struct {
	options           replay.Options
	files             []string
	cluster, tracking bool
	since             string
	devices           string
}

func replayCommand(c *cli) *cobra.Command {
	var r replaying
	cmd := &cobra.Command{
		Use:   "replay LOG...",
		Short: "Test the configuration against another mail server's log",
		Long: `Put each client, sender and recipient of a log to Postroad's checks and routing, and report the
mail that would be refused, would go elsewhere, or would be accepted although it was refused. The
report also lists the devices and applications that sent mail. Nothing is sent or changed.

LOG is a file, a folder, or - for standard input. It may be the log of Postfix (syslog,
maillog_file, journalctl or docker logs), the message tracking or SMTP receive log of Exchange, or
the W3C log of IIS SMTP. Files may be compressed with gzip, bzip2, xz, zstd or zip, and given in any
order.

Without -f, the configuration is that of the running cluster. With -f, it is that of the files, and
no cluster is needed. With -f and --cluster, the files are laid over the cluster's configuration.

The exit code is 0 if no difference was found, 1 if there are differences, 2 if the files or logs
cannot be used, and 6 if no recipient could be judged, or if no difference was found but a log or
a node could be read only in part.`,
		Example: `  postroadctl replay -f relay.yaml /var/log/mail.log*
  journalctl -u 'postfix*' --since -7d | postroadctl replay -
  postroadctl replay --server relay-1 --dns MessageTracking/`,
		Args: r.check,
	}
	f := cmd.Flags()
	f.StringArrayVarP(&r.files, "filename", "f", nil,
		"a file or folder with the configuration, which need not be applied; may be repeated, and a later one wins")
	f.BoolVar(&r.cluster, "cluster", false, "lay the files of -f over the configuration of the running cluster")
	f.StringVar(&r.options.Server, "server", "",
		"the server that takes the place of the old one (default: the only one of the files, or the node that answers)")
	f.IntVar(&r.options.Port, "port", 0, "the port to which clients connected, where the log does not say (default: 25)")
	f.BoolVar(&r.options.DNS, "dns", false, "ask DNS for MX hosts, host names and block lists")
	f.BoolVar(&r.tracking, "tracking", false, "replay the cluster's own message tracking instead of a log")
	f.StringVar(&r.since, "since", "7d", "with --tracking, the start of the period: how long ago, or a date and time")
	f.StringVar(&r.devices, "devices", "", "write the clients that the old server let relay to this new file, as Device objects")
	work := func(ctx context.Context, logs []string) error { return c.replay(ctx, &r, logs) }
	cmd.RunE = func(cmd *cobra.Command, logs []string) error {
		if len(r.files) == 0 || r.cluster || r.tracking {
			return c.runLong(work)(cmd, logs)
		}
		if !slices.Contains([]string{"table", "wide", "json", "yaml"}, c.format) {
			return fmt.Errorf("-o %s: must be one of table, wide, json, yaml", c.format)
		}
		return failed(work(cmd.Context(), logs))
	}
	return cmd
}

func (r *replaying) check(cmd *cobra.Command, logs []string) error {
	switch {
	case r.tracking && len(logs) > 0:
		return fmt.Errorf("--tracking reads the cluster's own tracking; leave out %s", logs[0])
	case !r.tracking && len(logs) == 0:
		return errors.New("replay needs a LOG, - for standard input, or --tracking")
	case !r.tracking && cmd.Flags().Changed("since"):
		return errors.New("--since counts only with --tracking; of a log, name the files of the period")
	case slices.Contains(logs, "-") && slices.Contains(r.files, "-"):
		return errors.New("standard input can be the log or the configuration, but not both")
	case r.options.Port < 0 || r.options.Port > 65535:
		return fmt.Errorf("--port %d: must be 1 to 65535", r.options.Port)
	}
	return nil
}

func (c *cli) replay(ctx context.Context, r *replaying, logs []string) error {
	org, err := c.replayedConfiguration(ctx, r)
	if err != nil {
		return err
	}
	run, err := replay.New(org, r.options)
	if err != nil {
		return &failure{err, exitUsage}
	}
	var log maillog.Summary
	if r.tracking {
		log, err = c.replayTracking(ctx, run, org, r.since)
	} else {
		// A replay keeps little and discards much, so the collector would run after every few hundred messages.
		// Memory that is never written makes it wait longer, and takes no pages.
		defer runtime.KeepAlive(make([]byte, 24<<20))
		bar := c.progressBar()
		log, err = maillog.Read(ctx, maillog.Input{Paths: logs, Stdin: c.cmd.InOrStdin(), Progress: bar.show}, func(m *maillog.Message) { run.Add(ctx, m) })
		bar.clear()
		err = withCode(err, exitUsage)
	}
	if err != nil {
		return err
	}
	report := run.Report(log)
	if err := c.printReplay(report); err != nil {
		return err
	}
	if r.devices != "" {
		if err := c.writeDevices(r.devices, report, org); err != nil {
			return err
		}
	}
	switch {
	case report.Different > 0:
		return &failure{fmt.Errorf("the mail for %s would fare differently", syntax.Count(report.Different, "recipient")), exitFailed}
	case len(log.Clients) > 0:
		return &failure{fmt.Errorf("the mail of %s could not be judged, because the IIS log has no senders and recipients for it; "+
			"select URI Query in the logging properties of the SMTP virtual server", syntax.Count(len(log.Clients), "client")), exitPartial}
	case report.Messages == 0 && !r.tracking:
		return &failure{errors.New("the logs have no message that can be replayed; 'postroadctl replay --help' lists the formats"), exitUsage}
	case len(log.Gaps) > 0:
		return &failure{errors.New(log.Gaps[0]), exitPartial}
	case report.Same == 0:
		return &failure{errors.New("no recipient could be judged, so the replay proves nothing; the report says what is missing"), exitPartial}
	}
	return nil
}

// writeDevices never replaces a file, because the administrator may have added owners to it.
func (c *cli) writeDevices(path string, report *replay.Report, org *replay.Organization) error {
	objects := report.ProposedDevices(org.Config())
	if len(objects) == 0 && len(report.Log.Clients) > 0 {
		c.note([]string{"A log without recipients does not show which clients relayed, so " + path + " was not written. " +
			"Allow each client of yours with 'postroadctl device allow NAME ADDRESS'."})
		return nil
	}
	if len(objects) == 0 {
		c.note([]string{"The log shows no further client of your site that relayed without a password, so " + path + " was not written."})
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err == nil {
		err = errors.Join(document.EncodeYAML(f, objects), f.Close())
	}
	if err != nil {
		return &failure{fmt.Errorf("--devices: %w; name a new file in a folder that you may write to", err), exitUsage}
	}
	c.note([]string{fmt.Sprintf("%s has %s. Check the list, add the owners, and apply it.", path, syntax.Count(len(objects), "device"))})
	return nil
}

// replayedConfiguration also chooses the server, unless --server has.
func (c *cli) replayedConfiguration(ctx context.Context, r *replaying) (*replay.Organization, error) {
	var files [][]*directory.Object
	for _, path := range r.files {
		objects, _, err := document.DecodeFiles([]string{path}, c.cmd.InOrStdin())
		if err != nil {
			return nil, &failure{err, exitUsage}
		}
		files = append(files, objects)
	}
	written := slices.Concat(files...)
	var all []*directory.Object
	var answering string
	var err error
	switch {
	case c.conn != nil:
		if all, answering, err = c.wholeConfiguration(ctx); err == nil && len(written) > 0 {
			var dry *directoryv1.ApplyResponse
			dry, err = client.Apply(ctx, c.timeout, c.conn, &directoryv1.ApplyRequest{Objects: written, DryRun: true, Overwrite: true})
			all = replay.Changed(all, dry.GetChanges())
		}
		if err != nil {
			return nil, err
		}
	case !slices.ContainsFunc(written, func(o *directory.Object) bool { return o.GetServer() != nil }):
		return nil, &failure{errors.New("the files have no Server; add --cluster to lay them over the running cluster, or name its files with an earlier -f"),
			exitUsage}
	default:
		if all, err = replay.Complete(files...); err != nil {
			return nil, &failure{err, exitUsage}
		}
	}
	if len(files) > 0 {
		answering = cmp.Or(onlyServer(files[len(files)-1]), onlyServer(written), answering)
	}
	r.options.Server = cmp.Or(directory.TrimKind(directory.KindServer, r.options.Server), answering)
	org, err := replay.NewOrganization(all)
	return org, withCode(err, exitUsage)
}

// onlyServer is the server that the objects are about, or "" if there is none or there are several.
func onlyServer(objects []*directory.Object) (name string) {
	for _, o := range objects {
		server := o.GetVirtualServer().GetServer()
		if o.GetServer() != nil {
			server = o.GetMetadata().GetName()
		}
		if name != "" && server != "" && server != name {
			return ""
		}
		name = cmp.Or(name, server)
	}
	return name
}

// wholeConfiguration returns all objects of the cluster, and the name of the node that answers.
func (c *connection) wholeConfiguration(ctx context.Context) ([]*directory.Object, string, error) {
	all, err := client.Get(ctx, c.timeout, c.conn, &directoryv1.GetRequest{})
	if err != nil {
		return nil, "", err
	}
	if slices.ContainsFunc(all.GetObjects(), directory.IsHashed) {
		return nil, "", errors.New("this node has only the hashes of the recipients; connect to a node without hashedRecipients")
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	s, err := nodev1.NewNodeServiceClient(c.conn).Status(ctx, &nodev1.StatusRequest{})
	return all.GetObjects(), cmp.Or(c.node, s.GetName()), err
}

func (c *cli) replayTracking(ctx context.Context, run *replay.Replay, org *replay.Organization, since string) (maillog.Summary, error) {
	now := time.Now()
	from, _, err := searchedTime(since, "", now)
	if err != nil {
		return maillog.Summary{}, &failure{err, exitUsage}
	}
	bar := c.progressBar()
	defer bar.clear()
	t := maillog.Tracking{Since: time.UnixMicro(from), Until: now, Progress: bar.show}
	for _, s := range org.Config().Servers() {
		t.Servers = append(t.Servers, s.Name)
	}
	t.Search = func(ctx context.Context, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, c.timeoutOr(time.Minute))
		defer cancel()
		m, err := trackingv1.NewTrackingServiceClient(c.conn).Search(ctx, req)
		return m, err
	}
	return maillog.ReadTracking(ctx, t, func(m *maillog.Message) { run.Add(ctx, m) })
}

// replayChanges compares how the mail of the cluster's tracking fares before and after changes.
func (c *cli) replayChanges(ctx context.Context, changes []*directoryv1.Change, since string) (*replay.Report, error) {
	current, node, err := c.wholeConfiguration(ctx)
	if err != nil {
		return nil, err
	}
	before, err := replay.NewOrganization(current)
	if err != nil {
		return nil, err
	}
	after, err := replay.NewOrganization(replay.Changed(current, changes))
	if err != nil {
		return nil, err
	}
	run, err := replay.New(after, replay.Options{Server: node, Before: before})
	if err != nil {
		return nil, err
	}
	log, err := c.replayTracking(ctx, run, before, since)
	return run.Report(log), err
}

func (p *printer) printReplay(r *replay.Report) error {
	if p.structured() {
		return p.value(p.out, r)
	}
	all := p.format == "wide"
	if err := printText(p.out, r.Text(all)); err != nil || len(r.Devices) == 0 {
		return err
	}
	fmt.Fprintln(p.out)
	return p.printTable(p.out, r.DeviceTable(all))
}
