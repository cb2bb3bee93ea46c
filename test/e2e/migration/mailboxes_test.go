//go:build integration

package migration

import (
	"fmt"
	"io/fs"
	"net"
	"net/mail"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// makeHomes gives the users of a site their home folders. All users may write into /home/shared.
func makeHomes(t *testing.T, passwd string) {
	harness.Command(t, "", "sh", "-ec", "rm -rf /var/mail/*; chgrp mail /var/mail; chmod 2775 /var/mail; mkdir -p -m 1777 /home/shared").OK(t)
	for line := range strings.Lines(passwd) {
		f := strings.Split(line, ":")
		uid, err := strconv.Atoi(f[2])
		harness.Must(t, err)
		harness.Must(t, os.MkdirAll(f[5], 0o755))
		harness.Must(t, os.Chown(f[5], uid, uid))
	}
}

// serve runs a program until the test ends, and waits for its socket.
func serve(t *testing.T, socket, program string, args ...string) {
	cmd := exec.Command(program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	p := harness.Start(t, cmd)
	t.Cleanup(func() { p.Stop() })
	p.Await(time.Minute, func() error {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

// startLocalDelivery starts the service after doctor has missed it.
func startLocalDelivery(t *testing.T) {
	const socket = "/run/postroad-local/lmtp"
	harness.Has(t, strings.Join(strings.Fields(harness.Ctl(t, "", "doctor", "--check", "lmtp").Stdout), " "), "systemctl enable --now postroad-local")
	serve(t, socket, "/usr/local/bin/postroad", "local-delivery")
	harness.Eventually(t, time.Minute, func() error {
		return harness.Contains(harness.Command(t, "", "stat", "-c", "%U %a", socket).Stdout, "postroad 700")
	})
	harness.Ctl(t, "", "doctor", "--check", "lmtp").OK(t)
}

// giveAliasesToList builds a table of aliases as Mailman does, whose commands Postfix then runs as the user list.
func giveAliasesToList(t *testing.T) {
	harness.Command(t, "", "sh", "-ec", "cd /var/lib/lists; /usr/sbin/postalias aliases; chown list aliases.db").OK(t)
}

func startDovecot(t *testing.T) { serve(t, "/run/dovecot/lmtp", "/usr/sbin/dovecot", "-F") }

func startSaslauthd(t *testing.T) {
	startDovecot(t)
	serve(t, "/run/mux", "/usr/sbin/saslauthd", "-d", "-a", "pam", "-n", "1", "-m", "/run")
}

// sendmail hands a probe to a program that behaves like sendmail.
func (p probe) sendmail(t *testing.T, id string, command ...string) reply {
	if user := p.options["user"]; user != "" {
		command = append([]string{"setpriv", "--reuid", user, "--regid", "nogroup", "--clear-groups"}, command...)
	}
	harness.Command(t, p.message(id), command[0], append(command[1:], "-f", p.sender, p.recipient)...).OK(t)
	return reply{code: 250}
}

// stored finds the copies of a probe in the mailboxes of the machine. Both servers deliver into the same ones.
func stored(t *testing.T, id string) (found []delivery) {
	returnPath := regexp.MustCompile(`(?m)^Return-Path: <(.*)>`)
	arguments := regexp.MustCompile(`(?m)^X-Arguments:.*`)
	// The domain may differ: Postroad completes a bare name, and resolves addresses before a filter.
	originalTo := regexp.MustCompile(`(?m)^X-Original-To: [^@\n]*`)
	for _, root := range []string{"/var/mail", "/home"} {
		harness.Must(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return nil // a lock file has gone
			}
			text, _ := os.ReadFile(path)
			if filepath.Base(filepath.Dir(path)) == "new" {
				path = filepath.Dir(path)
			}
			for message := range strings.SplitSeq(string(text), "\nFrom ") {
				if sender := returnPath.FindStringSubmatch(message); sender != nil && strings.Contains(message, "\nX-Probe: "+id+"\n") {
					header := arguments.FindString(message)
					if byLMTP := strings.Contains(message, "with LMTP"); !byLMTP { // there Postfix writes no such field
						header += originalTo.FindString(message)
					}
					header += "\n" + storedFields(t, message)
					found = append(found, delivery{Host: fmt.Sprint(path, " uid=", info.Sys().(*syscall.Stat_t).Uid, " ", info.Mode()),
						Sender: sender[1], Header: header})
				}
			}
			return nil
		}))
	}
	return found
}

// storedFields is comparedFields for a message in a mailbox, without the fields that the delivery has added.
func storedFields(t *testing.T, message string) string {
	m, err := mail.ReadMessage(strings.NewReader(message[strings.Index(message, "Return-Path: "):]))
	harness.Must(t, err)
	return comparedFields(m.Header, "Return-Path", "Delivered-To", "X-Original-To", "X-Arguments")
}
