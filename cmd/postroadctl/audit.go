package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// claimOf is what the audit records say of a command line. They get no other flag or argument, because those may be secret.
func claimOf(cmd *cobra.Command) client.Claim {
	claim := client.Claim{Command: pathOf(cmd), By: operator()}
	if f := cmd.Flag("reason"); f != nil {
		claim.Reason = f.Value.String()
	}
	return claim
}

// auditFlags are the options of 'directory log' that ask for the records of the nodes.
type auditFlags struct {
	since, until, user string
	csv                bool
}

func (a *auditFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&a.since, "since", "", "list the audit records from this time on: how long ago (90m, 30d), or a date and time")
	f.StringVar(&a.until, "until", "", "list the audit records before this time, written like --since")
	f.StringVar(&a.user, "user", "", "list the audit records of this user")
	f.BoolVar(&a.csv, "csv", false, "print the audit records as CSV for a spreadsheet")
}

func (a *auditFlags) given(cmd *cobra.Command) bool {
	f := cmd.Flags()
	return a.csv || f.Changed("since") || f.Changed("until") || f.Changed("user")
}

func (a *auditFlags) request(now time.Time) (*auditv1.ListRecordsRequest, error) {
	since := a.since
	if since == "" {
		since = time.Unix(0, 0).UTC().Format(time.RFC3339)
	}
	from, to, err := searchedTime(since, a.until, now)
	return &auditv1.ListRecordsRequest{SinceUnixMs: from / 1000, UntilUnixMs: to / 1000, User: a.user}, withCode(err, exitUsage)
}

func (c *cli) listAuditRecords(flags *auditFlags, limit int32) error {
	if flags.csv && c.cmd.Flags().Changed("output") {
		return &failure{fmt.Errorf("--csv and -o %s contradict each other; leave one out", c.format), exitUsage}
	}
	req, err := flags.request(time.Now())
	if err != nil {
		return err
	}
	if c.cmd.Flags().Changed("limit") {
		req.Limit = limit
	}
	req.Node, req.AllNodes = c.targetNode("")
	m, err := client.AuditRecords(req, func(page *auditv1.ListRecordsRequest) (*auditv1.ListRecordsResponse, error) {
		ctx, cancel := c.within(c.cmd.Context(), c.timeout)
		defer cancel()
		return auditv1.NewAuditServiceClient(c.conn).ListRecords(ctx, page)
	})
	if err != nil {
		return err
	}
	if flags.csv {
		err = c.printCSV(view.AuditCSV(m))
	} else {
		err = c.answerTable(m, view.AuditRecords(m.GetRecords(), c.format == "wide"))
	}
	if err != nil {
		return err
	}
	for _, gap := range view.AuditGaps(m) {
		fmt.Fprintln(c.stderr, gap)
	}
	switch err := c.missing(m.GetMissing()); {
	case err != nil:
		return err
	case len(m.GetIncomplete()) > 0:
		return &failure{fmt.Errorf("the records of %s are incomplete", syntax.Count(len(m.GetIncomplete()), "node")), exitPartial}
	case m.GetLimited() && req.GetLimit() == 0:
		return &failure{errors.New("the list lacks older records; choose a shorter period, or ask each node with --node"), exitPartial}
	}
	return nil
}

// recordUser tells the node of a certificate that was issued on this host. That has happened, so a failure is only a warning.
func (c *cli) recordUser(ctx context.Context, user trust.Name, expires time.Time) {
	ctx, cancel := c.within(ctx, c.timeout)
	defer cancel()
	req := &auditv1.RecordUserRequest{Name: user.Name, Role: string(user.Role), ExpiresUnixMs: expires.UnixMilli()}
	if _, err := auditv1.NewAuditServiceClient(c.conn).RecordUser(ctx, req); err != nil {
		c.warn([]string{"the certificate is issued, but the audit records lack it: " + status.Convert(failed(err)).Message()})
	}
}
