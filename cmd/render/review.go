package render

import (
	"cmp"
	"fmt"
	"io"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Warn prints warnings to standard error.
func (p Printer) Warn(warnings []string) {
	for _, w := range warnings {
		fmt.Fprintln(p.Stderr, "warning:", w)
	}
}

// Review prints the diff of each changed object, and the route preview unless effects is nil.
func (p Printer) Review(w io.Writer, changes []*directoryv1.Change, effects *topologyv1.WhatIfResponse) error {
	for _, ch := range changes {
		switch {
		case ch.GetAction() == directoryv1.Action_ACTION_UNCHANGED:
		case p.Format == "name":
			fmt.Fprintln(w, view.ChangedObject(ch))
		default:
			if err := Diffs(w, ch); err != nil {
				return err
			}
		}
	}
	for _, note := range view.RuleChanges(changes) {
		fmt.Fprintln(p.Stderr, note)
	}
	if effects == nil || p.Format == "name" {
		return nil
	}
	fmt.Fprintln(w)
	return p.Effects(w, effects)
}

// Diffs prints each object's lines before and after its change.
func Diffs(w io.Writer, changes ...*directoryv1.Change) error {
	for _, ch := range changes {
		diff, err := view.ObjectDiff(ch)
		if err = cmp.Or(err, printText(w, diff)); err != nil {
			return err
		}
	}
	return nil
}

// Effects prints the route preview.
func (p Printer) Effects(w io.Writer, m *topologyv1.WhatIfResponse) error {
	table := func(t view.Table, after string) error {
		if len(t.Rows) == 0 {
			return nil
		}
		return cmp.Or(p.Table(w, t), printText(w, after))
	}
	e := view.WhatIf(m)
	if e.More != "" {
		e.More += "; --limit shows them\n"
	}
	err := cmp.Or(printText(w, e.Degraded+e.Bridgeheads), table(e.Sending, "\n"), printText(w, e.Verdict), table(e.Ways, ""), printText(w, e.More))
	if err != nil || p.Format == "name" {
		return err
	}
	if e.Total != "" {
		err = cmp.Or(printText(w, "\n"+e.Total), table(e.Loads, ""))
	}
	if later := e.AsConfigured; later != nil {
		if later.More != "" {
			later.More += "\n"
		}
		err = cmp.Or(err, printText(w, "\n"+later.Verdict), table(later.Ways, later.More))
	}
	return err
}
