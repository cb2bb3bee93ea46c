//go:build integration

package doctor

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// Each method in this file damages the site, and leaves a repair in s.repairs. The repairs are the
// cure where doctor's cure is advice in words, and they clear up after a cure that was pasted.

// repair undoes all damage, the latest first.
func (s *site) repair() {
	s.t.Helper()
	for len(s.repairs) > 0 {
		last := s.repairs[len(s.repairs)-1]
		s.repairs = s.repairs[:len(s.repairs)-1]
		last()
	}
}

func (s *site) later(repair func()) { s.repairs = append(s.repairs, repair) }

// keep notes the content of files that are about to change.
func (s *site) keep(names ...string) {
	for _, name := range names {
		text := harness.ReadFile(s.t, s.path(name))
		s.later(func() {
			s.write(name, text)
			harness.Must(s.t, os.Chmod(s.path(name), 0o600))
		})
	}
}

func (s *site) overwrite(name, text string) {
	s.keep(name)
	s.write(name, text)
}

func (s *site) remove(name string) {
	s.keep(name)
	harness.Must(s.t, os.Remove(s.path(name)))
}

func (s *site) reissue(name, host string, left time.Duration) {
	s.keep(name+".crt", name+".key")
	s.issue(name, host, left)
}

// edit applies the organisation with one piece of its text replaced.
func (s *site) edit(old, with string) {
	s.t.Helper()
	if !strings.Contains(s.yaml, old) {
		s.t.Fatalf("the organisation has no %q", old)
	}
	s.pipe(strings.Replace(s.yaml, old, with, 1), "apply", "-f", "-").OK(s.t)
	s.later(s.reapply)
}

func (s *site) reapply() { s.await("apply", "-f", s.path("org.yaml")) }

func (s *site) delete(kind, name string) {
	s.t.Helper()
	s.ctl("delete", kind, name).OK(s.t)
	s.later(s.reapply)
}

// order runs a command on a host, and later the one that takes it back.
func (s *site) order(host, command, back string) {
	s.t.Helper()
	s.on(host, "postroadctl "+command).OK(s.t)
	s.later(func() { s.on(host, "postroadctl "+back).OK(s.t) })
}

func (s *site) kill(name string) {
	s.run[name].Kill()
	s.later(func() {
		if s.run[name].Ended() { // otherwise a cure has started it
			s.restart(name)
		}
	})
}

// stop ends a program of another maker on its host.
func (s *site) stop(host string, program interface {
	Stop()
	Start()
}) {
	program.Stop()
	s.later(func() { s.host[host].Visit(s.t, program.Start) })
}

// firewall drops packets between two hosts without a word.
func (s *site) firewall(a, b string, p wan.Path) {
	s.net.Between(a, b, p)
	s.later(func() { s.net.Between(a, b, wan.Path{}) })
}

// occupy lets another program listen on a port.
func (s *site) occupy(host, address string) {
	s.t.Helper()
	l, err := s.host[host].Listen(s.ctx, "tcp", address)
	harness.Must(s.t, err)
	s.later(func() { l.Close() })
}

// shrink leaves a node this many MiB of free space.
func (s *site) shrink(node string, free uint64) {
	s.t.Helper()
	resize := func(size any) {
		harness.Must(s.t, syscall.Mount("tmpfs", s.path(node), "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", size)))
	}
	var fs syscall.Statfs_t
	harness.Must(s.t, syscall.Statfs(s.path(node), &fs))
	resize((fs.Blocks-fs.Bfree)*uint64(fs.Bsize) + free<<20)
	s.later(func() { resize(diskSize) })
}

// send hands a message to the host "mail", from the Internet or from that host itself.
func (s *site) send(host, to, body string) (err error) {
	s.t.Helper()
	from := "pat@example.org"
	server := mailAddress
	if host == "mail" {
		from, server = "ada@example.com", "127.0.0.1"
	}
	s.host[host].Visit(s.t, func() {
		err = harness.SendLetter(s.t, server+":25", from, rand.Text()+"@example.org", body, to)
	})
	return err
}

// refuse makes a host's connections to one port of another fail at once, as a firewall that rejects does.
func (s *site) refuse(host, address string, port int) {
	s.t.Helper()
	rule := fmt.Sprintf("to %s ipproto tcp dport %d unreachable", address, port)
	s.on(host, "ip rule add "+rule).OK(s.t)
	s.later(func() { s.on(host, "ip rule delete "+rule).OK(s.t) })
}
