// Package systemd tells the service manager how a service fares: sd_notify(3), a
// datagram to the socket that systemd, or whoever speaks its protocol, put into the
// environment. It also has the manager keep the SMTP ports open during a restart.
package systemd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/postroad/postroad/internal/pace"
)

const (
	ready = "ready"
	// longestStatus counts characters, which keeps a datagram below systemd's limit of 4096 bytes.
	longestStatus = 800
)

// Manager is the service manager. Nil stands for none, and is told nothing.
type Manager struct {
	conn *net.UnixConn
	// watchdog is how long the manager waits for a sign of life; 0: it does not.
	watchdog time.Duration

	mu sync.Mutex
	// running is the status between Ready and Stopping, and empty at other times.
	running string
}

// Open reads the environment of the process whose ID is pid; without a NOTIFY_SOCKET
// there is no manager. Variables that cannot mean anything are an error that names them.
func Open(getenv func(string) string, pid int) (*Manager, error) {
	address := getenv("NOTIFY_SOCKET")
	if address == "" {
		return nil, nil
	}
	// A path, or "@" and an abstract name, which package net writes in the same way.
	if !strings.HasPrefix(address, "/") && !strings.HasPrefix(address, "@") {
		return nil, fmt.Errorf("NOTIFY_SOCKET=%s: must begin with / or @; start without it, or with Type=exec", address)
	}
	watchdog, err := watchdog(getenv, pid)
	if err != nil {
		return nil, err
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: address, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("NOTIFY_SOCKET: %w; start without it, or with Type=exec", err)
	}
	return &Manager{conn: conn, watchdog: watchdog}, nil
}

// watchdog is sd_watchdog_enabled(3): another process's time is not ours.
func watchdog(getenv func(string) string, pid int) (time.Duration, error) {
	text := getenv("WATCHDOG_USEC")
	if of := getenv("WATCHDOG_PID"); text == "" || of != "" && of != strconv.Itoa(pid) {
		return 0, nil
	}
	µs, err := strconv.ParseInt(text, 10, 64)
	if err != nil || µs <= 0 || µs > int64(24*time.Hour/time.Microsecond) {
		return 0, fmt.Errorf("WATCHDOG_USEC=%s: must be microseconds, at most a day", text)
	}
	return time.Duration(µs) * time.Microsecond, nil
}

// Ready ends the start: `systemctl start` returns. failure is as for [Manager.Failure].
func (m *Manager) Ready(failure string) {
	text := cmp.Or(failure, ready)
	m.enter(text, "READY=1", statusLine(text))
}

// Stopping begins the stop.
func (m *Manager) Stopping() {
	m.enter("", "STOPPING=1", "STATUS=stopping: what is in flight is finished")
}

func (m *Manager) enter(running string, lines ...string) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = running
	m.tell(lines...)
}

// Failure shows what is wrong with a running service, or "ready" again if text is empty. It leaves
// the status of a start or a stop alone, and does not repeat itself.
func (m *Manager) Failure(text string) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if text = cmp.Or(text, ready); m.running != "" && m.running != text {
		m.running = text
		m.Status(text)
	}
}

// Status is a line for `systemctl status`.
func (m *Manager) Status(text string) { m.tell(statusLine(text)) }

// statusLine cleans a text that may quote another host. systemd drops a status that is too long or not UTF-8.
func statusLine(text string) string {
	line := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text))
	if len(line) > longestStatus {
		line = append(line[:longestStatus], '…')
	}
	return "STATUS=" + string(line)
}

// Live gives a sign of life twice in each time of the watchdog until ctx ends. It says
// that the process runs at all; without a watchdog it returns at once.
func (m *Manager) Live(ctx context.Context) {
	if m == nil || m.watchdog == 0 {
		return
	}
	pace.NowAndEvery(ctx, m.watchdog/2, func() { m.tell("WATCHDOG=1") })
}

// Close lets go of the socket; nothing may be told any more.
func (m *Manager) Close() error {
	if m == nil {
		return nil
	}
	return m.conn.Close()
}

// tell ignores errors: a manager that is restarting or hears nothing is no reason to
// carry no mail.
func (m *Manager) tell(lines ...string) {
	if m == nil {
		return
	}
	_ = m.conn.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = m.conn.Write([]byte(strings.Join(lines, "\n")))
}
