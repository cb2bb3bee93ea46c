package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func explainCommand(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "explain KIND[.FIELD...]",
		Short: "Describe a kind of object or one of its fields",
		Long: `Describe a kind of object or one of its fields: its purpose, type, default and range, with an
example. Letter case does not matter. The command works without a node.`,
		Example:           "  postroadctl explain virtualserver\n  postroadctl explain virtualserver.retry.expiration",
		Args:              needs("KIND[.FIELD...]"),
		ValidArgsFunction: completeField,
		RunE: func(_ *cobra.Command, args []string) error {
			e, err := document.Explain(args[0])
			if err != nil {
				return &failure{err, exitUsage}
			}
			if c.structured() {
				return c.value(c.out, e)
			}
			return printText(c.out, view.Explanation(e))
		},
	}
}

// completeField offers kinds, and behind a dot the fields.
func completeField(_ *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	const more = cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
	if len(args) > 0 {
		return nil, more
	}
	names := slices.Clone(directory.Kinds())
	parent := ""
	if dot := strings.LastIndexByte(begun, '.'); dot >= 0 {
		e, err := document.Explain(begun[:dot])
		if err != nil {
			return nil, more
		}
		names = nil
		parent = begun[:dot+1]
		for _, f := range e.Fields {
			names = append(names, parent+f.Name)
		}
	}
	for i, name := range names {
		names[i] = spelledLike(begun, name)
	}
	return names, more
}
