package hostusers

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// Transport takes the mail of a socket of its own. It has either Program or Mailboxes.
type Transport struct {
	// User is the owner of the program or of the mailboxes: NAME, NAME:GROUP, or UID:GID. It cannot be root.
	User string `json:"user,omitempty"`
	// Program is a command line that runs once for each recipient, without a shell. Its arguments may have [Macros].
	Program []string `json:"program,omitempty"`
	// Prepend names the lines that Program gets before the message: From, Return-Path, X-Original-To and Delivered-To.
	Prepend []string `json:"prepend,omitempty"`
	// NullSender stands for the sender of a bounce in ${sender} and in Return-Path.
	NullSender string `json:"nullSender,omitempty"`
	// Lowercase puts the recipient's local part into lower case for Program.
	Lowercase bool `json:"lowercase,omitempty"`
	// TagSeparators are all characters that divide a name from its tag. Without them, addresses have no tags.
	TagSeparators string `json:"tagSeparators,omitempty"`
	// Mailboxes has the path of a maildir or an mbox file for each address or "@DOMAIN", in lower case.
	Mailboxes map[string]string `json:"mailboxes,omitempty"`
	// Owners replace User for single keys of Mailboxes.
	Owners map[string]string `json:"owners,omitempty"`
}

// Macros lists the names that the arguments of a program may have as ${NAME}.
func Macros() []string {
	return []string{"sender", "recipient", "mailbox", "user", "extension", "domain"}
}

// TransportSocket is the socket of a transport, beside the agent's main socket.
func TransportSocket(socket, name string) string { return socket + "-" + name }

var transportName = lazyregexp.New(`^[\w-]{1,60}$`)

func (t Transport) check(name string) error {
	switch {
	case !transportName().MatchString(name):
		return errors.New("its name becomes part of a socket's name; use at most 60 letters, digits, - and _")
	case (len(t.Program) == 0) == (t.Mailboxes == nil):
		return errors.New("it must have either program or mailboxes")
	case t.User == "":
		return errors.New("it has no user; name the owner of the program or of the mailboxes")
	case len(t.Program) > 0 && strings.Contains(t.Program[0], "$"):
		return errors.New("mail must not choose the program; use macros only in its arguments")
	}
	for _, line := range t.Prepend {
		if !slices.Contains(allLines(), line) {
			return fmt.Errorf("prepend has %q; choose among %s", line, strings.Join(allLines(), ", "))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(t.Mailboxes)) {
		if !strings.Contains(key, "@") || key != strings.ToLower(key) || !path.IsAbs(t.Mailboxes[key]) {
			return fmt.Errorf("the mailbox %q needs an address or @DOMAIN in lower case, and an absolute path", key)
		}
	}
	var err error
	os.Expand(strings.Join(t.Program, " "), func(macro string) string {
		if macro != "$" && !slices.Contains(Macros(), macro) {
			err = fmt.Errorf("program has the unknown macro ${%s}; choose among %s, or write $$ for a dollar sign", macro, strings.Join(Macros(), ", "))
		}
		return ""
	})
	return err
}

// recipient finds the mailbox or the program for an address.
func (t Transport) recipient(address string) (r recipient, err error) {
	if r.address, err = mail.ParseAddress(address); err != nil {
		return r, err
	}
	if t.Lowercase {
		r.address.Local = strings.ToLower(r.address.Local)
	}
	r.name = r.address.Local
	r.address.Domain = strings.ToLower(r.address.Domain)
	if i := strings.IndexAny(r.name, t.TagSeparators); i > 0 {
		r.name, r.tag = r.name[:i], r.name[i+1:]
	}
	owner := t.User
	if len(t.Program) > 0 {
		r.transport = &t
	} else {
		keys := []string{strings.ToLower(r.address.Local), strings.ToLower(r.name), ""}
		i := slices.IndexFunc(keys, func(local string) bool { return t.Mailboxes[local+"@"+r.address.Domain] != "" })
		if i < 0 {
			return r, fmt.Errorf("the transport has no mailbox for %s; add it in %s", address, ConfigFile)
		}
		key := keys[i] + "@" + r.address.Domain
		r.file = t.Mailboxes[key]
		owner = cmp.Or(t.Owners[key], owner)
	}
	r.user, err = lookUpOwner(owner)
	return r, err
}

var errOption = errors.New("the program would take the address for an option, because it or its tag begins with a hyphen")

// arguments fills in the macros. Strangers choose the addresses, so no address may turn into an option.
func (t Transport) arguments(r recipient, sender string) (args []string, err error) {
	values := map[string]string{"$": "$", "sender": cmp.Or(sender, t.NullSender), "recipient": r.address.String(), "mailbox": r.address.Local,
		"user": r.name, "extension": r.tag, "domain": r.address.Domain}
	for i, written := range t.Program {
		arg := os.Expand(written, func(macro string) string { return values[macro] })
		afterOptions := slices.Contains(t.Program[:i], "--")
		if !afterOptions && choosesOption(written, arg) {
			return nil, errOption
		}
		args = append(args, arg)
	}
	return args, nil
}

// choosesOption reports whether an address has put more hyphens at the start of an argument than were written.
// "-${extension}" could otherwise become a long option, or the "--" that ends the options.
func choosesOption(written, arg string) bool {
	hyphens := func(s string) int { return len(s) - len(strings.TrimLeft(s, "-")) }
	return hyphens(arg) > hyphens(written)
}
