//go:build integration

package secondcopy

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func (s *site) configuration() string {
	all := s.ctl("get RoutingGroup -o yaml") + s.ctl("get SMTPConnector -o yaml") + s.ctl("get VirtualServer -o yaml")
	return regexp.MustCompile(`revision: .*`).ReplaceAllString(all, "")
}

func (s *site) asFound(before string) {
	s.Helper()
	if now := s.configuration(); now != before {
		s.Errorf("the configuration was\n%s\nand is\n%s", before, now)
	}
	s.holds(0, 0)
}

func TestDrillCommand(t *testing.T) {
	s := up(t, "", two())
	before := s.configuration()
	// A link in the folder is deleted, not what it leads to.
	other := filepath.Join(t.TempDir(), "other")
	harness.Must(s.T, os.WriteFile(other, nil, 0o600))
	harness.Must(s.T, os.Symlink(filepath.Dir(other), filepath.Join(s.Data, "nodes", "a", "link")))

	type count struct{ Acknowledged, Arrived, Twice, Lost int }
	var got struct{ Waiting, Flowing count }
	harness.Must(s.T, json.Unmarshal([]byte(s.ctl("drill lose-disk a --yes --messages 50 --mode require -o json")), &got))
	if got.Waiting != (count{50, 50, 0, 0}) || got.Flowing.Arrived < 50 || got.Flowing.Lost != 0 {
		t.Errorf("with copies: %+v", got)
	}
	s.asFound(before)

	r := s.Ctl("drill", "lose-disk", "a", "--yes", "--messages", "50")
	if r.Code != 1 || !regexp.MustCompile(`waiting +50 +0 +0 +0 +50\n`).MatchString(r.Stdout) || !strings.Contains(r.Stderr, "--mode require") {
		t.Errorf("without copies: %+v", r)
	}
	s.asFound(before)
	s.Await(soon, "node", "replace", "a", "--yes")
	s.Await(soon, "node", "ledger")
	_, err := os.Stat(other)
	harness.Must(s.T, err)
}

func TestDrillIsInterrupted(t *testing.T) {
	s := up(t, "", two())
	before := s.configuration()
	for _, at := range []string{"waiting on a", "was killed"} {
		cmd := exec.Command(harness.Binary(t, "postroadctl"), "--data", s.Data, "drill", "lose-disk", "a", "--yes", "--mode", "prefer", "--messages", "200")
		progress, err := cmd.StderrPipe()
		harness.Must(s.T, err)
		harness.Must(s.T, cmd.Start())
		said := ""
		for lines := bufio.NewScanner(progress); lines.Scan(); said += lines.Text() + "\n" {
			if strings.Contains(lines.Text(), at) {
				harness.Must(s.T, cmd.Process.Signal(os.Interrupt))
			}
		}
		if cmd.Wait() == nil || !strings.Contains(said, "interrupted") {
			t.Errorf("Ctrl-C at %q:\n%s", at, said)
		}
		s.asFound(before)
	}
}

func TestDrillRefuses(t *testing.T) {
	s := up(t, "", server("a", "here", "failureDomain: rack")+server("b", "here", "failureDomain: rack")+server("c", "here", "failureDomain: rack"))
	before := s.configuration()
	s.send("wait.test")
	s.kill("b")
	s.start("b")
	folder := filepath.Dir(s.spool("c"))
	harness.Must(s.T, os.Rename(folder, folder+".moved"))
	harness.Must(s.T, os.Symlink(folder+".moved", folder))
	for line, want := range map[string]string{
		"a": "nobody answered",
		"a --yes --endpoint unix:" + s.Node("a").AdminSocket: "'postroad up' only",
		"a --yes --data " + t.TempDir():                      "'postroad up' only",
		"a --yes --node b":                                   "leave the flag out",
		"a --yes --mode always":                              "must be one of",
		"a --yes --messages 0":                               "must be between",
		"a --yes --mode require":                             "no server can keep copies",
		"../etcd --yes":                                      "has no node",
		"b --yes":                                            "does not run as a process of 'postroad up'",
		"c --yes":                                            "a link is not followed",
	} {
		if r := s.Ctl(strings.Fields("drill lose-disk " + line)...); r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: %+v, want %q", line, r, want)
		}
	}
	if s.configuration() != before {
		t.Error("the configuration has changed")
	}
	s.account()
}
