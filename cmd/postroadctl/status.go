package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/overview"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func statusCommand(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster and its mail flow",
		Long: `Show where mail is going, the counts of nodes, connectors and mail, and the most urgent problem with
its fix. To be quick, the command skips the checks that query DNS, smart hosts, filters and
mailbox stores. It still shows mail that is deferred because of them, and a smart host that
failed when it was last tried. Each node tests authentication at its start and after each change, and
the command says "not tested yet" until then. If the organisation has a Channel, the other failures
show too, while their alerts are open.

The exit code is 1 if something is broken: a node or a connector is down, a node refuses mail,
mail has no route, or a check fails. Warnings, drains and deferred mail leave
it at 0. It is 5 if the node that you ask does not answer, and 6 if the queues could not all be counted.

With -o json, "level" is good, warning or bad, as the first line is. General advice, next steps
and drains leave it good. "findings" has all failures and warnings, and next steps count as warnings.
"connectors" has the status of each connector, beside that of its link alone.
If some checks could not be made, "unknown" lists them with the reasons.`,
		Example: "  postroadctl status\n  postroadctl status --watch\n  postroadctl status -o json",
		Args:    needs(),
		PreRun:  c.waitForDoctor,
		RunE:    c.run(c.showStatus),
	}
}

func (c *cli) showStatus(ctx context.Context, _ []string) error {
	alone, cancel := c.alone(ctx)
	defer cancel()
	links, err := topologyv1.NewTopologyServiceClient(c.conn).Show(alone, &topologyv1.ShowRequest{})
	if err != nil {
		return err
	}
	o, err := overview.Gather(ctx, c.conn, links)
	if err != nil {
		return err
	}
	if err := c.printStatus(o.Overview, o.AllFindings); err != nil {
		return err
	}
	switch {
	case o.Verdict().Level == view.Bad:
		return errors.New("something is broken")
	case o.Uncounted != nil:
		return withCode(fmt.Errorf("the queues cannot be read: %w", failed(o.Uncounted)), exitPartial)
	case o.Queues.GetNextPageToken() != "":
		return withCode(fmt.Errorf("only the first %d queues are counted; 'postroadctl queue list' shows all", overview.MostQueues), exitPartial)
	case len(o.Queues.GetMissing()) > 0:
		return withCode(errors.New("some nodes did not list their queues; 'postroadctl queue list' says why"), exitPartial)
	}
	return nil
}

// connectorStatus is an entry of "connectors" in JSON and YAML.
type connectorStatus struct {
	Name        string           `json:"name"`
	TargetGroup string           `json:"target_group,omitempty"`
	Status      connector.Status `json:"status"`
	Link        connector.Status `json:"link"`
	Cause       connector.Cause  `json:"cause,omitempty"`
	LastError   string           `json:"last_error,omitempty"`
}

func (c *cli) printStatus(o view.Overview, findings []*doctorv1.Finding) error {
	if !c.structured() {
		return printText(c.out, view.Status(o, o.Findings))
	}
	v := o.Verdict()
	var faults, unknown []member
	for _, f := range findings {
		if f.GetResult() >= doctor.Warn {
			faults = append(faults, member{f})
		} else if doctor.Unknown(f) {
			unknown = append(unknown, member{f})
		}
	}
	var connectors []connectorStatus
	for _, s := range o.Connectors() {
		connectors = append(connectors, connectorStatus{s.GetName(), s.GetTargetGroup(), s.Status, s.Link, s.Cause, s.LastError})
	}
	return c.value(c.out, struct {
		Level      string            `json:"level"`
		Summary    string            `json:"summary"`
		Remarks    []view.Remark     `json:"remarks"`
		Connectors []connectorStatus `json:"connectors"`
		Waiting    view.Waiting      `json:"waiting"`
		LastHour   member            `json:"last_hour"`
		Findings   []member          `json:"findings"`
		Unknown    []member          `json:"unknown,omitempty"`
	}{v.Level, v.Sentence, v.Remarks, connectors, o.Waiting, member{o.Hour.GetTotals()}, faults, unknown})
}
