package systemd

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestFailureShowsOnlyWhileTheServiceRuns(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "n")
	heard, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer heard.Close()
	m, err := Open(func(name string) string { return map[string]string{"NOTIFY_SOCKET": socket}[name] }, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	m.Failure("during the start")
	m.Ready("")
	m.Failure("")
	m.Failure("550 no\r\nMAINPID=1\x00\x1b\xff")
	m.Failure("550 no\r\nMAINPID=1\x00\x1b\xff")
	m.Failure(strings.Repeat("é", 5000))
	m.Failure("")
	m.Stopping()
	m.Failure("during the stop")
	m.Status("end")
	_ = heard.SetReadDeadline(time.Now().Add(time.Minute))
	for _, want := range []string{"READY=1\nSTATUS=ready", "STATUS=550 no  MAINPID=1  \ufffd", "STATUS=" + strings.Repeat("é", longestStatus) + "…",
		"STATUS=ready", "STOPPING=1\nSTATUS=stopping: what is in flight is finished", "STATUS=end"} {
		b := make([]byte, 4096)
		if n, err := heard.Read(b); err != nil || string(b[:n]) != want {
			t.Fatalf("got %q, %v; want %q", b[:n], err, want)
		}
	}
}
