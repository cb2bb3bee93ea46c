//go:build integration

package harness

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/wan"
)

func TestIsolatedTestsHaveOnlyLoopback(t *testing.T) {
	addresses, err := net.InterfaceAddrs()
	Must(t, err)
	for _, a := range addresses {
		if !a.(*net.IPNet).IP.IsLoopback() {
			t.Errorf("the tests have the address %s", a)
		}
	}
	if got := ReadFile(t, "/etc/resolv.conf"); got != LocalResolver {
		t.Errorf("resolv.conf is %q", got)
	}
}

func TestAHostCanHaveAnotherResolver(t *testing.T) {
	Must(t, wan.New(t).Host("a-1", "a").Mount(TempFile(t, "nameserver 127.0.0.2\n"), "/etc/resolv.conf"))
}

// Tests that wait for the end of a daemon would take its zombie for a running process.
func TestOrphansAreReaped(t *testing.T) {
	pid := strings.TrimSpace(Command(t, "", "sh", "-c", "sleep 600 >/dev/null 2>&1 & echo $!").OK(t).Stdout)
	Command(t, "", "kill", pid).OK(t)
	Eventually(t, time.Minute, func() error {
		if stat := File("/proc/" + pid + "/stat")(); stat != "" {
			return fmt.Errorf("the process is still there: %s", stat)
		}
		return nil
	})
}

// However isolated tests end, their caller learns how, and no process is left.
func TestTheEndOfIsolatedTests(t *testing.T) {
	const endVariable = "POSTROAD_TEST_END"
	if end := os.Getenv(endVariable); end != "" {
		leaveADaemon(t, end)
		return
	}
	for _, c := range []struct {
		end         string
		signal      syscall.Signal
		state, text string
	}{
		{"pass", 0, "exit status 0", "PASS"},
		{"fail", 0, "exit status 1", "--- FAIL"},
		{"panic", 0, "exit status 2", "panic: as ordered"},
		{"die", 0, "exit status 137", "ended by a signal: killed"},
		{"hang", syscall.SIGQUIT, "exit status 2", "harness.leaveADaemon"},
		{"hang", syscall.SIGTERM, "signal: terminated", ""},
		{"hang", syscall.SIGKILL, "signal: killed", ""},
	} {
		t.Run(c.end+" "+c.state, func(t *testing.T) {
			output, w, err := os.Pipe()
			Must(t, err)
			defer output.Close()
			cmd := exec.Command(os.Args[0], "-test.run=^TestTheEndOfIsolatedTests$")
			cmd.Env = append(os.Environ(), namespaceVariable+"=", endVariable+"="+c.end)
			cmd.Stdout, cmd.Stderr = w, w
			Must(t, cmd.Start())
			w.Close()
			Must(t, output.SetReadDeadline(time.Now().Add(patience)))
			lines := bufio.NewReader(output)
			network, err := lines.ReadString('\n')
			if own, _ := os.Readlink("/proc/self/ns/net"); err != nil || !strings.HasPrefix(network, "net:") || network == own+"\n" {
				t.Errorf("want another network than %s, got %q (%v)", own, network, err)
			}
			Must(t, cmd.Process.Signal(c.signal))
			text, err := io.ReadAll(lines)
			if err != nil {
				t.Fatalf("a process still holds the output open: %v\n%s", err, text)
			}
			_ = cmd.Wait()
			if cmd.ProcessState.String() != c.state || !strings.Contains(string(text), c.text) {
				t.Errorf("want %s and %q, got %s:\n%s", c.state, c.text, cmd.ProcessState, text)
			}
		})
	}
}

// leaveADaemon starts a process that holds the output open, prints the name of its network, and ends as told.
func leaveADaemon(t *testing.T, end string) {
	daemon := exec.Command("sleep", "600")
	daemon.Stdout = os.Stdout
	daemon.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	Must(t, daemon.Start())
	network, err := os.Readlink("/proc/self/ns/net")
	Must(t, err)
	fmt.Println(network)
	switch end {
	case "fail":
		t.Fail()
	case "panic":
		panic("as ordered")
	case "die":
		Must(t, syscall.Kill(os.Getpid(), syscall.SIGKILL))
	case "hang":
		Must(t, daemon.Wait())
	}
}
