package hostusers

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// timeLimit is shorter than the ten minutes for which a node waits for the reply.
const timeLimit = 5 * time.Minute

// recipient is an address, and the user with whose rights its mail is delivered.
type recipient struct {
	user
	address    mail.Address
	originalTo mail.Address // that the sender wrote; zero if it is address
	name, tag  string
	// The mail goes into the user's mailbox unless one of these is set.
	command, file string
	transport     *Transport // that has a program
}

// recipient tries the whole local part, and then the part before each separator, because a user's name may contain one.
func (c Config) recipient(address string) (recipient, error) {
	a, err := mail.ParseAddress(address)
	if err != nil {
		return recipient{}, err
	}
	r, err := c.named(a.Local)
	for i := 1; i < len(a.Local) && errors.Is(err, errNoUser); i++ {
		if strings.IndexByte("+"+c.TagSeparators, a.Local[i]) >= 0 {
			r, err = c.named(a.Local[:i])
			r.tag = a.Local[i+1:]
		}
	}
	r.address = a
	return r, err
}

func (c Config) named(name string) (r recipient, err error) {
	r.name = strings.ToLower(name)
	if r.command = c.Aliases[r.name]; r.command == "" {
		if r.user, err = lookUp(r.name); err != nil {
			return r, err
		}
		r.command = cmp.Or(c.Commands[r.name], c.Command)
	}
	if r.command != "" && r.uid == 0 { // an alias has no user, and as in Postfix no command runs as root
		r.user, err = lookUpOwner(cmp.Or(c.AliasUsers[r.name], "nobody"))
	}
	if file, ok := strings.CutPrefix(r.command, AppendTo); ok {
		r.command = ""
		r.file = strings.TrimSpace(file)
	}
	return r, err
}

// unsafeText matches the characters that Postfix keeps out of a command's environment, because a shell may act on them.
// It also matches a leading hyphen, which a program would take for an option. Postfix refuses such addresses
// (allow_min_user), but this mail has been accepted already.
var unsafeText = lazyregexp.New(`^-|[^\w!@%=+:,./-]`)

// extension is the tag, unless that could lead out of a folder. Filters make file names of it, so Postfix also drops
// a tag with a slash.
func (r recipient) extension() string {
	if strings.Contains(r.tag, "/") || r.tag == ".." {
		return ""
	}
	return r.tag
}

// environment has the variables that Postfix's local(8) gives a command.
func (r recipient) environment(sender string) []string {
	env := []string{"PATH=/usr/bin:/bin", "LANG=C"}
	if r.transport != nil { // dovecot-lda would take USER and HOME for those of the recipient
		return env
	}
	env = append(env, "HOME="+r.home, "SHELL="+r.shell)
	for name, value := range map[string]string{"USER": r.name, "LOGNAME": r.name, "SENDER": sender, "LOCAL": r.address.Local, "EXTENSION": r.extension(),
		"DOMAIN": r.address.Domain, "RECIPIENT": r.address.String(), "ORIGINAL_RECIPIENT": r.original()} {
		env = append(env, name+"="+unsafeText().ReplaceAllString(value, "_"))
	}
	return env
}

// mailbox gives the path of a user's mailbox, and the group that writes it. Only the group mail may create an mbox
// file or its lock in /var/mail. No group is taken from a path that the user could turn elsewhere with a link.
func (c Config) mailbox(u user) (file string, gid uint32) {
	file = strings.ReplaceAll(c.Mailbox, "%u", u.name)
	if rest, inHome := strings.CutPrefix(file, "~"); inHome {
		return u.home + rest, u.gid
	}
	if spool, _ := path.Split(c.Mailbox); !strings.Contains(spool, "%u") {
		if info, err := os.Stat(spool); err == nil && info.Mode()&0o022 == 0o020 {
			return file, info.Sys().(*syscall.Stat_t).Gid
		}
	}
	return file, u.gid
}

func allLines() []string { return []string{"From", "Return-Path", "X-Original-To", "Delivered-To"} }

func (r recipient) original() string { return cmp.Or(r.originalTo, r.address).String() }

// header has those of the lines that stand before a delivered message.
func (r recipient) header(lines []string, sender string) (header string) {
	for i, line := range []string{
		fmt.Sprintf("From %s  %s\n", strings.ReplaceAll(cmp.Or(sender, "MAILER-DAEMON"), " ", "_"), time.Now().Format(time.ANSIC)),
		"Return-Path: <" + sender + ">\n",
		"X-Original-To: " + string(mail.Visible([]byte(r.original()))) + "\n",
		"Delivered-To: " + r.address.String() + "\n",
	} {
		if slices.Contains(lines, allLines()[i]) {
			header += line
		}
	}
	return header
}

// deliver returns the reply for one recipient.
func (a *Agent) deliver(r recipient, sender string, content *io.SectionReader) string {
	const toCommand = "delivered to a command"
	args := []string{"/bin/sh", "-c", r.command}
	done := toCommand
	lines := allLines()
	if r.transport != nil {
		var err error
		if args, err = r.transport.arguments(r, sender); err != nil {
			return "554 5.1.3 " + oneLine(err.Error())
		}
		lines = r.transport.Prepend
		sender = cmp.Or(sender, r.transport.NullSender)
	} else if r.command == "" {
		if r.file == "" {
			r.file, r.gid = a.Config.mailbox(r.user)
		}
		args = append(slices.Clip(a.Store), r.file)
		done = "delivered to " + r.file
	}
	if slices.Contains(lines, "Delivered-To") && wasDeliveredTo(r.address, io.NewSectionReader(content, 0, content.Size())) {
		return "554 5.4.6 " + oneLine("mail forwarding loop for "+r.address.String())
	}
	header := r.header(lines, sender)
	output, err := r.run(args, r.environment(sender), io.MultiReader(strings.NewReader(header), content))
	if err == nil {
		return "250 2.0.0 " + oneLine(done)
	}
	// 71, 75 and 78 are the temporary codes of sysexits.h. With 126 and above, the command is missing or was killed.
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && done == toCommand && !temporaryStatus().MatchString(output) {
		code := exit.ExitCode()
		temporary := code == 71 || code == 75 || code == 78
		if code > 0 && code < 126 && !temporary {
			return "554 5.3.0 " + oneLine(fmt.Sprintf("the delivery command failed (%v): %s", err, output))
		}
	}
	return "451 4.3.0 " + oneLine(fmt.Sprintf("the delivery failed (%v): %s", err, output))
}

// temporaryStatus matches the output with which a command asks Postfix to try again, whatever its exit code is.
var temporaryStatus = lazyregexp.New(`^4\.\d{1,3}\.\d{1,3}(\s|$)`)

// wasDeliveredTo finds a message that a user's command has forwarded, and that has come back.
func wasDeliveredTo(a mail.Address, message io.Reader) bool {
	for lines := bufio.NewScanner(message); lines.Scan() && lines.Text() != ""; {
		if strings.EqualFold(lines.Text(), "Delivered-To: "+a.String()) {
			return true
		}
	}
	return false
}

// run runs a program with the user's rights, and returns the beginning of its output.
func (u user) run(args, env []string, input io.Reader) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	var output beginning
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = env
	cmd.Dir = "/"
	cmd.Stdin = input
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: &syscall.Credential{Uid: u.uid, Gid: u.gid}}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a command may leave a process behind that holds the pipes
	if err := cmd.Run(); !errors.Is(err, exec.ErrWaitDelay) {
		return string(output), err
	}
	return "", nil
}

// beginning keeps the first bytes that are written to it.
type beginning []byte

func (b *beginning) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 200-len(*b))]...)
	return len(p), nil
}
