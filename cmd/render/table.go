// Package render prints tables and the review of a change, so that both programs show a change in the same way.
package render

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/postroad/postroad/node/admin/view"
)

// ColumnGap is the number of spaces between two columns.
const ColumnGap = 2

// Printer prints for people.
type Printer struct {
	// Format is the value of -o. Only "name" and "wide" differ from the default.
	Format string
	// Stderr gets warnings and notes.
	Stderr io.Writer
	// Fit lays out rows that are too wide for the terminal, and otherwise returns "". It may be nil.
	Fit func(rows [][]string) (text string, shortened bool)
}

// Table prints a table and its notes.
func (p Printer) Table(w io.Writer, t view.Table) error {
	if p.Format == "name" {
		for _, row := range t.Rows {
			fmt.Fprintln(w, view.OneLine(row[0]))
		}
		return nil
	}
	var head []string
	for _, column := range t.Columns {
		head = append(head, column.Name)
	}
	headed := strings.Join(head, "") != "" // columns without names get no heading
	rows := slices.Clone(t.Rows)
	if headed {
		rows = slices.Insert(rows, 0, head)
	}
	for n, row := range rows {
		rows[n] = nil
		for i, s := range row {
			if !t.Columns[i].Wide || p.Format == "wide" {
				rows[n] = append(rows[n], view.OneLine(s))
			}
		}
	}
	aligned := tabwriter.NewWriter(w, 0, 0, ColumnGap, ' ', 0)
	// A table on standard error comes before a question, and the user must see all of it.
	if headed && p.Fit != nil && p.Format != "wide" && w != p.Stderr {
		if text, shortened := p.Fit(rows); text != "" {
			if shortened {
				text += "(-o wide shows the whole text)\n"
			}
			rows = nil
			fmt.Fprint(aligned, text)
		}
	}
	for _, row := range rows {
		fmt.Fprintln(aligned, strings.Join(row, "\t"))
	}
	if err := aligned.Flush(); err != nil {
		return err
	}
	for _, note := range t.Notes {
		fmt.Fprintln(w, note)
	}
	return nil
}

func printText(w io.Writer, text string) error {
	_, err := io.WriteString(w, text)
	return err
}
