package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestReplay(t *testing.T) {
	const with = "replay -f testdata/replay.yaml "
	log, err := os.ReadFile("testdata/replay.log")
	if err != nil {
		t.Fatal(err)
	}
	same, _, _ := strings.Cut(string(log), "2026-05-04T08:00:02.000200")
	var got strings.Builder
	for _, c := range [][2]string{
		{with + "testdata/replay.log"},
		{with + "testdata/replay.log -o json"},
		{with + "- -o wide", same},
		{with + "-", "no log\x1b[2J\n"},
		{with + "missing.log"},
		{with + "--server other testdata/replay.log"},
		{with + "--since 2d testdata/replay.log"},
		{with},
		{"replay -f - testdata/replay.log", "{kind: VirtualServer, name: smtp, spec: {server: relay-1}}"},
		{with + "-f - testdata/replay.log", "{kind: VirtualServer, name: smtp, spec: {server: relay-1, relay: {networks: [nonsense]}}}"},
	} {
		code, stdout, stderr := run(t, c[1], strings.Fields(c[0])...)
		fmt.Fprintf(&got, "$ postroadctl %s\n%s%s[exit code %d]\n\n", strings.TrimSpace(c[0]), stdout, marked(stderr), code)
	}
	golden(t, "replay.golden", got.String())
}

func TestReplayThatJudgesNothingFails(t *testing.T) {
	const greylisted = "May  4 08:00:01 old postfix/smtpd[1]: NOQUEUE: reject: RCPT from unknown[10.20.4.8]: 450 4.2.0 Greylisted; " +
		"from=<erp@example.test> to=<x@example.net> proto=ESMTP helo=<erp>\n"
	if code, _, stderr := run(t, greylisted, "replay", "-f", "testdata/replay.yaml", "-"); code != exitPartial || !strings.Contains(stderr, "no recipient could be judged") {
		t.Errorf("the exit code is %d: %s", code, stderr)
	}
}

func TestReplayWritesDevicesOnce(t *testing.T) {
	file := t.TempDir() + "/devices.yaml"
	replay := func(more ...string) (int, string, string) {
		return run(t, "", append([]string{"replay", "-f", "testdata/replay.yaml", "../../migration/maillog/testdata/postfix.log"}, more...)...)
	}
	if _, _, stderr := replay("--devices", file); !strings.Contains(stderr, "has 1 device") {
		t.Fatal(stderr)
	}
	if code, _, stderr := replay("--devices", file); code != exitUsage || !strings.Contains(stderr, "name a new file") {
		t.Errorf("the second time, the exit code is %d: %s", code, stderr)
	}
	if _, _, stderr := replay("-f", file, "--devices", file); !strings.Contains(stderr, "no further client") {
		t.Errorf("with the file applied: %s", stderr)
	}
}

func TestReplayListsClientsOfALogWithoutRecipientsAndAllowsNone(t *testing.T) {
	file := t.TempDir() + "/devices.yaml"
	code, stdout, stderr := run(t, "", "replay", "-f", "testdata/replay.yaml", "--devices", file, "../../migration/maillog/testdata/iis-default-fields.log")
	for _, want := range []string{"10.20.4.8        2 messages, last seen 2026-05-0", "203.0.113.9      0 messages, 1 refusal", "URI Query", "was not written"} {
		if !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q is missing from\n%s%s", want, stdout, stderr)
		}
	}
	if _, err := os.Stat(file); code != exitPartial || err == nil {
		t.Errorf("the exit code is %d, and the file of devices gives the error %v", code, err)
	}
}

func TestProgressBar(t *testing.T) {
	var screen strings.Builder
	began := time.Now().Add(-time.Hour)
	bar := &progressBar{screen: &screen, began: began, shown: began}
	bar.show(1, 2)
	bar.clear()
	if got := screen.String(); !strings.HasPrefix(got, "\r[===============               ]  50%, 1h") || !strings.HasSuffix(got, "\r\x1b[K") {
		t.Errorf("%q", got)
	}
}
