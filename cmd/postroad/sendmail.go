package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/mail"
)

// Programs that call sendmail expect these exit codes from sysexits.h. The comments beside them
// are printed in docs/reference/commands.md.
const (
	// An option or an address is invalid. This code and the next three replace 1 when the program is called as `sendmail`, `mailq` or `newaliases`.
	exitUsage       = 64
	exitData        = 65 // The message is invalid, and was not submitted.
	exitUnavailable = 69 // `mailq`, `sendmail -bp` or `sendmail -bv` could not get an answer from the node.
	exitTemporary   = 75 // The message could not be written to the pickup folder, or the command was interrupted. Try again later.
)

// sysexit is an error with the code that the caller expects for it.
type sysexit struct {
	error
	code int
}

func (e *sysexit) Unwrap() error { return e.error }

func failWith(code int, err error) error {
	if err == nil || errors.As(err, new(*sysexit)) {
		return err
	}
	return &sysexit{err, code}
}

// letterOptions are what sendmail's flags say about a message.
type letterOptions struct {
	data, sender, name string
	fromHeader, oneDot bool
	options            []string
	notify, ret, envid string
	mode               string
	aliases            bool // -I
	null               bool // -f ""
}

// sendmailCommand is the interface that programs of a host expect.
func sendmailCommand() *cobra.Command {
	var o letterOptions
	cmd := &cobra.Command{
		Use:   "sendmail [RECIPIENT...]",
		Short: "Submit a message from standard input, like /usr/sbin/sendmail",
		Long: `Submit a message from standard input, like /usr/sbin/sendmail. The command writes the message to
the node's pickup folder, so the message is safe on disk even if the node is not running.

A line with a single dot ends the message, unless you give -i. An address gets the organisation's
domain if it has no domain, or if its domain is localhost or the name of this host.

Links to this program that are named sendmail, mailq or newaliases behave like the traditional
commands of those names. mailq and -bp end with the totals that Sendmail and Postfix print, and need
root or the user postroad.

The exit code is 0 if the message is safe on disk, and 1 if it is not. When the program is called
through one of the links, it uses sendmail's exit codes instead of 1:
  64  An option or an address is invalid.
  65  The message is invalid.
  69  The node did not answer (-bp and -bv).
  75  The message could not be written. Try again later.`,
		Example: `  postroad sendmail -f ada@example.com bob@example.net < message.eml
  postroad sendmail -t -i < message.eml
  postroad sendmail -bp`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.null = (cmd.Flags().Changed("sender") || cmd.Flags().Changed("sender-too")) && strings.Trim(o.sender, "<> ") == ""
			return failWith(exitUsage, o.run(cmd, args))
		},
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return failWith(exitUsage, err) })
	f := cmd.Flags()
	f.StringVar(&o.data, "data", "/var/lib/postroad", "the node's data folder")
	f.StringVarP(&o.sender, "sender", "f", "", "envelope sender, or \"<>\" for the null sender (default: the calling user)")
	f.StringVarP(&o.sender, "sender-too", "r", "", "as -f")
	f.StringVarP(&o.name, "full-name", "F", "", "sender's full name, used if the message has no From header")
	f.BoolVarP(&o.fromHeader, "recipients-from-header", "t", false, "also send to the addresses in the To, Cc and Bcc headers")
	f.BoolVarP(&o.oneDot, "ignore-dots", "i", false, "a line with a single dot does not end the message")
	f.StringVarP(&o.notify, "notify", "N", "", "delivery status notifications to request: never, or any of success, failure and delay, separated by commas")
	f.StringVarP(&o.ret, "return", "R", "", "how much of the message a bounce returns: full or hdrs (headers only)")
	f.StringVarP(&o.envid, "envelope-id", "V", "", "envelope ID to quote in delivery status notifications")
	f.StringArrayVarP(&o.options, "option", "o", nil, "-oi is the same as -i; all other -o options are ignored")
	f.StringVarP(&o.mode, "mode", "b", "m", "-bm submits a message; -bs speaks SMTP on standard input and output; "+
		"-bp lists this node's queued mail; -bv shows how addresses would be routed; -bi does nothing")
	f.StringP("body", "B", "", "ignored, because the body type is detected from the content")
	// What programs pass because some sendmail wanted it once.
	for _, c := range "eACLOXpq" {
		f.StringP("ignored-"+string(c), string(c), "", "")
	}
	for _, c := range "vUGnmcx" {
		f.BoolP("ignored-"+string(c), string(c), false, "")
	}
	f.BoolVarP(&o.aliases, "ignored-I", "I", false, "")
	f.VisitAll(func(flag *pflag.Flag) {
		flag.Hidden = flag.Hidden || strings.HasPrefix(flag.Name, "ignored-")
	})
	_ = f.MarkHidden("sender-too")
	return cmd
}

func (o *letterOptions) run(cmd *cobra.Command, args []string) error {
	if o.aliases {
		o.mode = "i"
	}
	switch o.mode {
	case "m":
	case "s":
		return o.serve(input(cmd), cmd.OutOrStdout())
	case "p":
		return o.listQueue(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
	case "v":
		return o.verify(cmd, args)
	case "i": // Aliases are in the directory.
		return nil
	default:
		return fmt.Errorf("-b%s: must be -bm, -bs, -bp, -bv or -bi; the node itself listens for SMTP", o.mode)
	}
	e, err := o.envelope(args)
	if err != nil {
		return err
	}
	notify, err := parseNotify(o.notify)
	if err != nil {
		return err
	}
	r := bufio.NewReader(input(cmd))
	if o.oneDot || slices.Contains(o.options, "i") {
		return o.leave(e, notify, r)
	}
	return o.leave(e, notify, &untilDot{r: r})
}

// input ends with an error at Ctrl-C or SIGTERM: half a message is not sent.
func input(cmd *cobra.Command) io.Reader {
	r, w := io.Pipe()
	stop := context.AfterFunc(cmd.Context(), func() { w.CloseWithError(errInterrupted) })
	go func() {
		_, err := io.Copy(w, cmd.InOrStdin())
		if stop() {
			w.CloseWithError(err)
		}
	}()
	return r
}

var errInterrupted = failWith(exitTemporary, errors.New("interrupted: nothing was sent"))

func (o *letterOptions) envelope(args []string) (*mail.Envelope, error) {
	e := &mail.Envelope{EnvelopeID: o.envid}
	if !o.null {
		sender := cmp.Or(o.sender, userName())
		list, err := pickup.Addresses(sender)
		if err == nil && len(list) != 1 {
			err = errors.New("must be one address")
		}
		if err != nil {
			return nil, fmt.Errorf("-f %s: %w", sender, err)
		}
		e.From = list[0]
	}
	switch e.Return = strings.ToUpper(o.ret); e.Return {
	case "", "FULL", "HDRS":
	default:
		return nil, fmt.Errorf("-R %s: must be full or hdrs", o.ret)
	}
	for _, a := range args {
		list, err := pickup.Addresses(a)
		if err != nil {
			return nil, fmt.Errorf("recipient %s: %w", a, err)
		}
		for _, to := range list {
			e.Recipients = append(e.Recipients, mail.Recipient{Address: to})
		}
	}
	if len(args) == 0 && !o.fromHeader {
		return nil, errors.New("no recipients: name them, or give -t to take them from the header")
	}
	return e, nil
}

func parseNotify(s string) (n mail.Notify, err error) {
	if s == "" {
		return 0, nil
	}
	if n, err = mail.ParseNotify(s); err != nil {
		err = fmt.Errorf("-N %s: %w", s, err)
	}
	return n, err
}

func userName() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "postmaster"
}

// leave puts the message into the pickup folder. The message goes through a
// reader first, so that what is wrong with it is the caller's error.
func (o *letterOptions) leave(e *mail.Envelope, notify mail.Notify, content io.Reader) error {
	dir := filepath.Join(o.data, pickup.Folder)
	if _, err := os.Stat(dir); err != nil {
		return failWith(exitTemporary, fmt.Errorf("%w: no node has run there; name its data folder with --data", err))
	}
	err := pickup.Leave(dir, func(w io.Writer) error {
		err := pickup.Compose(w, e, notify, o.name, o.fromHeader, content)
		if errors.As(err, new(*os.PathError)) {
			return err // of the disk
		}
		return failWith(exitData, err)
	})
	return failWith(exitTemporary, err)
}

// verify says where mail for the recipients would go.
func (o *letterOptions) verify(cmd *cobra.Command, args []string) error {
	e, err := o.envelope(args)
	if err != nil {
		return err
	}
	var questions [][]string
	for _, r := range e.Recipients {
		if r.Address.Domain == pickup.LocalDomain {
			return fmt.Errorf("-bv %s: write the address with its domain", r.Address.Local)
		}
		questions = append(questions, []string{"route", "explain", "--local", "--", r.Address.String()})
	}
	return o.show(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), questions...)
}

// show has postroadctl, which stands beside this program, ask the node.
func (o *letterOptions) show(ctx context.Context, stdout, stderr io.Writer, questions ...[]string) error {
	name := "postroadctl"
	if self, err := os.Executable(); err == nil {
		if beside := filepath.Join(filepath.Dir(self), name); isFile(beside) {
			name = beside
		}
	}
	// Not the ./data of a `postroad up`, in whatever folder mailq is called.
	where := []string{"--data", o.data}
	socket := filepath.Join(o.data, "admin.sock")
	if _, err := os.Stat(socket); err == nil {
		where = []string{"--endpoint", "unix:" + socket}
	}
	for _, question := range questions {
		c := exec.CommandContext(ctx, name, slices.Concat(where, question)...)
		c.Stdout, c.Stderr = stdout, stderr
		if err := c.Run(); err != nil {
			return failWith(exitUnavailable, fmt.Errorf("%s: %w", c, err))
		}
	}
	return nil
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// calledAs gives the arguments that stand for the name by which a program called this one.
func calledAs(args []string) []string {
	switch filepath.Base(args[0]) {
	case "sendmail":
		args = append([]string{"sendmail"}, args[1:]...)
	case "mailq":
		return []string{"sendmail", "-bp"}
	case "newaliases":
		return []string{"sendmail", "-bi"}
	default:
		args = args[1:]
	}
	// -q, -q15m: have waiting mail tried, which the node does by itself.
	if len(args) == 2 && args[0] == "sendmail" && strings.HasPrefix(args[1], "-q") {
		return []string{"sendmail", "-bi"}
	}
	if len(args) > 0 && args[0] == "sendmail" {
		return withoutHopCount(args)
	}
	return args
}

var hopCount = lazyregexp.New(`^-h[0-9]+$`)

// withoutHopCount takes -h NUMBER out, which would ask for help and leave the message unsent.
func withoutHopCount(args []string) []string {
	for i, a := range args {
		switch {
		case a == "--":
			return args
		case hopCount().MatchString(a):
			return slices.Concat(args[:i], args[i+1:])
		case a == "-h" && i+1 < len(args) && hopCount().MatchString(a+args[i+1]):
			return slices.Concat(args[:i], args[i+2:])
		}
	}
	return args
}

// isLink says whether this program was called by one of sendmail's names.
func isLink(program string) bool {
	return slices.Contains([]string{"sendmail", "mailq", "newaliases"}, filepath.Base(program))
}

// untilDot ends at a line with a single dot. It passes a long line on in pieces.
type untilDot struct {
	r      *bufio.Reader
	rest   []byte
	within bool // the last piece did not end its line
	err    error
}

func (u *untilDot) Read(p []byte) (int, error) {
	for len(u.rest) == 0 {
		if u.err != nil {
			return 0, u.err
		}
		piece, err := u.r.ReadSlice('\n')
		begins := !u.within
		u.within = err == bufio.ErrBufferFull
		switch {
		case u.within:
			u.rest = piece
		case begins && string(bytes.TrimRight(piece, "\r\n")) == ".":
			u.err = io.EOF
		default:
			u.rest, u.err = piece, err
		}
	}
	n := copy(p, u.rest)
	u.rest = u.rest[n:]
	return n, nil
}
