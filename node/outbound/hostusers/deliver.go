package hostusers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// timeLimit is shorter than the ten minutes for which a node waits for the reply.
const timeLimit = 5 * time.Minute

type user struct {
	name, home, shell string
	uid, gid          uint32
}

// lookUp asks getent, which also knows the users from LDAP.
func lookUp(name string) (user, error) {
	out, err := exec.Command("getent", "passwd", "--", name).Output()
	f := strings.Split(strings.TrimSpace(string(out)), ":")
	if errors.Is(err, exec.ErrNotFound) {
		return user{}, err
	} else if err != nil || len(f) != 7 || f[0] != name { // getent takes a number for a user ID
		return user{}, fmt.Errorf("this host has no user %s; add the user, or change the Recipient", name)
	}
	uid, errUID := strconv.ParseUint(f[2], 10, 32)
	gid, errGID := strconv.ParseUint(f[3], 10, 32)
	return user{name, f[5], f[6], uint32(uid), uint32(gid)}, errors.Join(errUID, errGID)
}

// recipient is an address, and the user with whose rights its mail is delivered.
type recipient struct {
	user
	local, name, tag, domain string
	command                  string // empty for a delivery into the mailbox
}

func (c Config) recipient(address string) (r recipient, err error) {
	r.local, r.domain, _ = strings.Cut(address, "@")
	r.name = strings.ToLower(r.local)
	r.user, err = lookUp(r.name)
	if name, tag, tagged := strings.Cut(r.local, c.TagSeparator); err != nil && c.Commands[r.name] == "" && tagged && name != "" {
		r.name, r.tag = strings.ToLower(name), tag
		r.user, err = lookUp(r.name)
	}
	if err != nil && c.Commands[r.name] == "" {
		return r, err
	}
	if r.command = cmp.Or(c.Commands[r.name], c.Command); r.command != "" && (err != nil || r.uid == 0) {
		r.user, err = lookUp("nobody") // as in Postfix, no command runs as root
	}
	return r, err
}

// unsafeText matches the characters that Postfix keeps out of a command's environment, because a shell may act on them.
var unsafeText = regexp.MustCompile(`[^\w!@%=+:,./-]`)

// environment has the variables that Postfix's local(8) gives a command.
func (r recipient) environment(sender string) []string {
	env := []string{"PATH=/usr/bin:/bin", "LANG=C", "HOME=" + r.home, "SHELL=" + r.shell}
	for name, value := range map[string]string{"USER": r.name, "LOGNAME": r.name, "SENDER": sender, "LOCAL": r.local, "EXTENSION": r.tag,
		"DOMAIN": r.domain, "RECIPIENT": r.local + "@" + r.domain} {
		env = append(env, name+"="+unsafeText.ReplaceAllString(value, "_"))
	}
	return env
}

// deliver returns the reply for one recipient.
func (a *Agent) deliver(r recipient, sender string, content io.Reader) string {
	args, done := []string{"/bin/sh", "-c", r.command}, "delivered to a command"
	header := fmt.Sprintf("From %s  %s\nReturn-Path: <%s>\nDelivered-To: %s@%s\n",
		strings.ReplaceAll(cmp.Or(sender, "MAILER-DAEMON"), " ", "_"), time.Now().Format(time.ANSIC), sender, r.local, r.domain)
	if r.command == "" {
		mailbox := strings.ReplaceAll(a.Config.Mailbox, "%u", r.name)
		if rest, inHome := strings.CutPrefix(mailbox, "~"); inHome {
			mailbox = r.home + rest
		} else if info, err := os.Stat(path.Dir(path.Clean(mailbox))); err == nil && info.Mode()&0o022 == 0o020 {
			r.gid = info.Sys().(*syscall.Stat_t).Gid // only the group mail may create files in /var/mail
		}
		args, done = append(slices.Clip(a.Store), mailbox), "delivered to "+mailbox
	}
	output, err := r.run(args, r.environment(sender), io.MultiReader(strings.NewReader(header), content))
	if err == nil {
		return "250 2.0.0 " + oneLine(done)
	}
	// 71, 75 and 78 are the temporary codes of sysexits.h. With 126 and above, the command is missing or was killed.
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && r.command != "" {
		if code := exit.ExitCode(); code > 0 && code < 126 && code != 71 && code != 75 && code != 78 {
			return "554 5.3.0 " + oneLine(fmt.Sprintf("the delivery command failed (%v): %s", err, output))
		}
	}
	return "451 4.3.0 " + oneLine(fmt.Sprintf("the delivery failed (%v): %s", err, output))
}

// run runs a program with the user's rights, and returns the beginning of its output.
func (u user) run(args, env []string, input io.Reader) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	var output beginning
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, "/", input, &output, &output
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
