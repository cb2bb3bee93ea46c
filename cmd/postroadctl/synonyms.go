package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/postroad/postroad/store/directory/document"
)

// This file helps users who type the words of the manual, Postfix or kubectl. A word that means exactly one of
// our commands works. Any other word gets an error that names the command to use.

// verbSynonyms holds the other names of a verb, below whichever noun it stands.
var verbSynonyms = map[string][]string{"list": {"ls"}, "retry": {"flush"}, "freeze": {"hold"}, "thaw": {"release"}}

// manualWords holds the manual's words for the commands that were released under another name.
var manualWords = map[string][]string{"ca withdraw": {"revoke"}, "directory": {"configuration"}, "notify": {"alert", "alerts"}}

// instead maps words that are no commands to the commands that do their job.
var instead = map[string]string{
	"postqueue": "queue messages, queue retry",
	"postsuper": "message freeze, message thaw, message delete",
	"postcat, queue show, queue cat, message cat, message get, message describe": "message show ID",
	"postconf":                            "get -o yaml, patch KIND NAME FIELD=VALUE, context list",
	"config":                              "get -o yaml, patch KIND NAME FIELD=VALUE, context list, directory log, directory backup FILE",
	"directory show, directory get":       "get -o yaml",
	"notify list, notify ls":              "doctor, notify silences",
	"postmap, postalias":                  "import-recipients FILE, route explain ADDRESS",
	"qshape":                              "queue shape",
	"flush, message retry, message flush": "queue retry",
	"queue purge, queue clear, queue rm":  "queue delete",
	"message rm, message remove":          "message delete",
	"message find, message search, track list, track ls, track search, search": "track find",
	"track show":                        "track follow MESSAGE-ID",
	"health, cluster-info, node status": "status, doctor, node list",
	"describe, show, list, ls":          "get KIND NAME -o yaml, queue list, node list",
	"create, reload":                    "apply -f FILE",
	"set":                               "patch KIND NAME FIELD=VALUE",
	"validate":                          "check -f FILE, diff -f FILE",
	"rollout, rollback":                 "directory log, directory undo REVISION",
	"api-resources":                     "get --help, explain KIND",
	"cordon, node cordon":               "node drain NODE",
	"uncordon, node uncordon":           "node undrain NODE",
	"connector list, connector ls, get connector, get connectors": "topology show, get SMTPConnector",
	"get node, get nodes":       "node list, get Server",
	"get queue, get queues":     "queue list",
	"get message, get messages": "queue messages",
	"get user, get users":       "user list, get Account, get Recipient",
}

// addSynonyms makes the other names of commands and flags work.
func addSynonyms(root *cobra.Command, c *cli) {
	find := func(path ...string) *cobra.Command {
		cmd, _, _ := root.Find(path)
		return cmd
	}
	listMessages := func(name string) *cobra.Command {
		cmd := queueMessages(c)
		cmd.Use = name + " [QUEUE]"
		cmd.Hidden = true
		return cmd
	}
	root.AddCommand(listMessages("mailq"))
	find("message").AddCommand(listMessages("list"))
	alias("logs", find("log"))
	aliasFlags(find("track", "find"), map[string]string{"from": "sender", "to": "recipient", "message-id": "message"})
	aliasFlags(find("api-keys"), map[string]string{"revoke": "withdraw"})
	for path, words := range manualWords {
		cmd := find(strings.Fields(path)...)
		cmd.Aliases = append(cmd.Aliases, words...)
		// cobra leaves aliases out of its lists of commands and its manual pages, where a reader looks for the word.
		cmd.Short += " (alias: " + words[0] + ")"
	}
	for _, cmd := range below(root) {
		cmd.Aliases = append(cmd.Aliases, verbSynonyms[cmd.Name()]...)
	}
}

// aliasFlags makes each key of names work as the flag that its value names.
func aliasFlags(cmd *cobra.Command, names map[string]string) {
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(names[name], name))
	})
}

// below returns all commands below cmd.
func below(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		all = append(append(all, sub), below(sub)...)
	}
	return all
}

func unknownCommand(root *cobra.Command, word string) error {
	return fmt.Errorf("unknown command %q for %q%s", word, root.Name(), suggestCommand(root, word))
}

// suggestCommand returns the end of the error for a word that is no command below parent.
func suggestCommand(parent *cobra.Command, word string) string {
	if found := commandsInstead(strings.TrimSpace(pathOf(parent) + " " + word)); found != nil {
		return didYouMean(found)
	}
	parent.SuggestionsMinimumDistance = 2
	similar := parent.SuggestionsFor(word)
	var near, deeper, nearAlias []string
	for _, cmd := range below(parent) {
		switch {
		case cmd.Hidden:
		case cmd.Parent() == parent && slices.Contains(similar, cmd.Name()):
			near = append(near, pathOf(cmd))
		case cmd.Name() == word || cmd.HasAlias(word): // the noun was left out
			deeper = append(deeper, pathOf(cmd))
		case cmd.Parent() == parent && len(document.Similar(cmd.Aliases, word)) > 0:
			nearAlias = append(nearAlias, pathOf(cmd))
		}
	}
	if len(deeper)+len(near) == 0 {
		return didYouMean(nearAlias)
	}
	return didYouMean(append(deeper, near...))
}

// commandsInstead looks typed up in the table instead.
func commandsInstead(typed string) []string {
	for words, commands := range instead {
		if slices.Contains(strings.Split(words, ", "), strings.ToLower(typed)) {
			return strings.Split(commands, ", ")
		}
	}
	return nil
}

// didYouMean returns the end of an error that offers choices, or "" if there are none.
func didYouMean(choices []string) string {
	if len(choices) == 0 {
		return ""
	}
	return "; did you mean '" + strings.Join(choices, "' or '") + "'?"
}

// unknownFlag adds to the error for an unknown flag the flags that may have been meant.
func unknownFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
		return cmp.Or(cmd.ValidateArgs(words), err) // a wrong verb is the cause
	}
	typed := unknown.GetSpecifiedName()
	field := map[string]string{"from": "sender", "sender": "sender", "to": "recipient", "recipient": "recipient"}[typed]
	if field != "" && filtersMessages(cmd) {
		return fmt.Errorf(`%w; did you mean --filter '%s = ADDRESS'?`, err, field)
	}
	typed = cmp.Or(map[string]string{"A": "all-nodes", "y": "yes", "n": "node", "file": "filename"}[typed], typed)
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	return fmt.Errorf("%w%s", err, didYouMean(document.Similar(names, typed)))
}

// filtersMessages says whether a command has a flag --filter that selects messages.
func filtersMessages(cmd *cobra.Command) bool {
	if cmd.Flag("filter") == nil {
		return false
	}
	return cmd.Flag("queue") != nil || cmd.Parent().Name() == "message" || cmd.Name() == "delete"
}
