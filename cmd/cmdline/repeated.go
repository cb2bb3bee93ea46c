// Package cmdline makes the flags of both programs behave alike.
package cmdline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// repetition is the meaning of a flag that is given more than once.
type repetition int

const (
	unclassified repetition = iota
	// addsUp is for a flag that names objects.
	addsUp
	// refused is for a filter, and for a flag that names the only object that the command can take.
	refused
	// lastWins is for a setting, which a wrapper or an alias may give first as a default.
	lastWins
)

// textFlags classifies the flags that take a text. The type decides for all others. An entry is the name
// of a flag, or a command followed by "*", which overrides the names.
var textFlags = map[repetition][]string{
	addsUp: {"relay-networks"},
	refused: {
		// Filters.
		"account", "client", "code", "connector", "destination", "filter", "host", "label", "message", "next-hop", "only",
		"peer", "queue", "recipient", "role", "sender", "server", "state", "subject", "tls", "toward",
		// Objects, addresses and files of which a command takes one.
		"add", "admin", "as", "backup", "channel", "channel-to", "channel-url-file", "connect", "console", "domain",
		"file", "from", "group", "helpdesk", "like", "member", "name", "node", "operator", "organization", "owner",
		"provider", "selector", "smart-host", "source", "to", "trust", "viewer", "virtual-server",
	},
	lastWins: {
		// The connection, the credentials and the program's own files.
		"ca", "ca-dir", "cert", "config", "context", "data", "dir", "endpoint", "identity", "key", "key-file", "passphrase-file",
		"recovery-key-file", "socket", "store", "token-file", "user",
		// The output, and its period.
		"at", "by", "devices", "level", "output", "page", "passwords", "since", "sort", "until",
		// Other settings.
		"acme-url", "address", "confirm", "description", "encoding", "format", "helo", "hostname", "mode", "note", "priority",
		"provider-client-id", "provider-region", "provider-secret-file", "provider-tenant", "provider-user",
		"reason", "size", "token", "type",
		// These flags configure a service, whose unit may put defaults first.
		"postroad etcd *",
		// Programs such as PHP add their own -f to a configured one, and their mail must not fail for that.
		"postroad sendmail *",
	},
}

func repetitionOf(cmd *cobra.Command, f *pflag.Flag) repetition {
	switch f.Value.Type() {
	case "stringSlice", "stringArray", "stringToString":
		return addsUp
	case "bool", "boolfunc", "int", "int32", "int64", "duration", "size":
		return lastWins
	}
	for _, entry := range []string{cmd.CommandPath() + " *", f.Name} {
		for r, entries := range textFlags {
			if slices.Contains(entries, entry) {
				return r
			}
		}
	}
	return unclassified
}

// HandleRepeats keeps all commands of a program from dropping the earlier value of a flag that names or selects objects.
func HandleRepeats(root *cobra.Command) {
	eachFlag(root, func(cmd *cobra.Command, f *pflag.Flag) {
		switch repetitionOf(cmd, f) {
		case refused:
			f.Value = &single{Value: f.Value, flag: f}
		case addsUp:
			if f.Value.Type() == "string" { // pflag's own lists add up already
				f.Value = &commaList{Value: f.Value, flag: f}
			}
		}
	})
}

// Unclassified lists the flags of a program for which nobody has decided what a repetition means.
func Unclassified(root *cobra.Command) (flags []string) {
	eachFlag(root, func(cmd *cobra.Command, f *pflag.Flag) {
		if repetitionOf(cmd, f) == unclassified {
			flags = append(flags, cmd.CommandPath()+" --"+f.Name)
		}
	})
	return flags
}

// eachFlag visits each flag of a program once, with the command that defines it. It avoids LocalFlags,
// which makes cobra merge the persistent flags, and so changes the usage lines.
func eachFlag(root *cobra.Command, visit func(*cobra.Command, *pflag.Flag)) {
	seen := map[*pflag.Flag]bool{}
	for queue := []*cobra.Command{root}; len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		cmd := queue[0]
		for _, flags := range []*pflag.FlagSet{cmd.PersistentFlags(), cmd.Flags()} {
			flags.VisitAll(func(f *pflag.Flag) {
				if !seen[f] {
					seen[f] = true
					visit(cmd, f)
				}
			})
		}
	}
}

// single refuses a second value. The same value may come again, because nothing is dropped then, and
// because cobra parses a line twice to complete it.
type single struct {
	pflag.Value
	flag *pflag.Flag
}

func (s *single) Set(value string) error {
	if !s.flag.Changed || value == s.String() {
		return s.Value.Set(value)
	}
	fix := map[string]string{"filter": "join the conditions with 'and' or 'or'", "state": "separate the states by commas"}[s.flag.Name]
	return fmt.Errorf("the flag may be given only once, and is already %q; %s", s.String(), cmp.Or(fix, "remove one of the values"))
}

// commaList adds up the values of a flag that holds a list as one text.
type commaList struct {
	pflag.Value
	flag *pflag.Flag
}

func (l *commaList) Set(value string) error {
	if l.flag.Changed {
		value = strings.Trim(l.String()+","+value, ",")
	}
	return l.Value.Set(value)
}
