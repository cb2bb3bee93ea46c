package systemd

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/postroad/postroad/internal/pace"
)

const (
	// firstPassed is SD_LISTEN_FDS_START of sd_listen_fds(3).
	firstPassed = 3
	namePrefix  = "smtp-"
	// patience is how long clients wait in the backlog of a port that no virtual server serves.
	// A usual restart takes less, and many devices never try again after a refusal.
	patience     = 5 * time.Second
	restartReply = "421 4.3.2 Service is starting or stopping, try again later\r\n"
)

// Ports keeps the SMTP ports of a node open while it restarts. It puts each listening socket into
// systemd's file descriptor store, and the next process gets it from there. systemd empties the
// store when the service is stopped for good.
type Ports struct {
	manager  *Manager
	patience time.Duration

	mu   sync.Mutex
	idle map[string]idlePort // by name
}

// port is a listening socket that systemd has too.
type port struct {
	name string
	file *os.File
}

// idlePort is a port before a virtual server takes it, or after the virtual server has left.
type idlePort struct {
	port
	// stop returns when nothing accepts connections on the port any more.
	stop func()
}

// Ports takes over the sockets that systemd has passed to the process whose ID is pid.
func (m *Manager) Ports(getenv func(string) string, pid int) *Ports {
	p := &Ports{manager: m, patience: patience, idle: map[string]idlePort{}}
	if getenv("LISTEN_PID") != strconv.Itoa(pid) {
		return p
	}
	n, _ := strconv.Atoi(getenv("LISTEN_FDS"))
	for i, name := range strings.Split(getenv("LISTEN_FDNAMES"), ":") {
		if i < n && strings.HasPrefix(name, namePrefix) {
			p.inherit(name, firstPassed+i)
		}
	}
	return p
}

func (p *Ports) inherit(name string, fd int) {
	syscall.CloseOnExec(fd)
	passed := port{name, os.NewFile(uintptr(fd), name)}
	if listens, _ := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_ACCEPTCONN); listens == 0 {
		passed.file.Close()
		return
	}
	p.hold(passed)
}

// hold looks after a port that no virtual server serves. If the start or the stop takes long, it
// answers 421, so that mail servers try another host.
func (p *Ports) hold(held port) {
	ctx, cancel := context.WithCancel(context.Background())
	var answering sync.WaitGroup
	answering.Go(func() {
		if pace.Sleep(ctx, p.patience) {
			turnAway(ctx, held.file)
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle[held.name] = idlePort{held, func() { cancel(); answering.Wait() }}
}

func turnAway(ctx context.Context, socket *os.File) {
	l, err := net.FileListener(socket)
	if err != nil {
		return
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		c.Write([]byte(restartReply)) // it fits into the buffer of a new socket
		c.Close()
	}
}

// take removes the idle ports that match, and returns them.
func (p *Ports) take(match func(name string) bool) (taken []port) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, idle := range p.idle {
		if match(name) {
			idle.stop()
			delete(p.idle, name)
			taken = append(taken, idle.port)
		}
	}
	return taken
}

// nameOf avoids the colon, which separates names in LISTEN_FDNAMES.
func nameOf(binding string) string { return namePrefix + strings.ReplaceAll(binding, ":", "_") }

func bindingOf(name string) string {
	return strings.ReplaceAll(strings.TrimPrefix(name, namePrefix), "_", ":")
}

// Listen gives the socket that an earlier process had for a binding, or opens one. Closing the
// listener closes the port. Its method Leave keeps the port open for the next process.
func (p *Ports) Listen(binding string) (net.Listener, error) {
	name := nameOf(binding)
	for _, held := range p.take(func(n string) bool { return n == name }) {
		if l, err := net.FileListener(held.file); err == nil {
			return &listener{Listener: l, ports: p, port: held}, nil
		}
		p.release(held)
	}
	l, err := net.Listen("tcp", binding)
	if errors.Is(err, syscall.EADDRINUSE) { // perhaps by the socket of a binding that has changed since
		port := binding[strings.LastIndexByte(binding, ':'):]
		p.ReleaseIf(func(other string) bool { return strings.HasSuffix(other, port) })
		l, err = net.Listen("tcp", binding)
	}
	if err != nil {
		return nil, err
	}
	file, err := l.(*net.TCPListener).File()
	if err != nil {
		l.Close()
		return nil, err
	}
	p.manager.store(name, file)
	return &listener{Listener: l, ports: p, port: port{name, file}}, nil
}

// Release closes the ports that no virtual server serves. Call it when the node has started, and
// when it ends by a failure: clients must not wait for a node that may not come back.
func (p *Ports) Release() { p.ReleaseIf(func(string) bool { return true }) }

// ReleaseIf is Release for the ports whose binding matches.
func (p *Ports) ReleaseIf(match func(binding string) bool) {
	for _, held := range p.take(func(name string) bool { return match(bindingOf(name)) }) {
		p.release(held)
	}
}

// release ends the listening at once. Closing the file would not, until systemd has closed its copy.
func (p *Ports) release(held port) {
	p.manager.tell("FDSTOREREMOVE=1", "FDNAME="+held.name)
	control(held.file, func(fd int) { _ = syscall.Shutdown(fd, syscall.SHUT_RD) })
	held.file.Close()
}

// store ignores errors, as tell does. Without the store, the port is closed during a restart.
func (m *Manager) store(name string, socket *os.File) {
	raw, err := m.conn.SyscallConn()
	if err != nil {
		return
	}
	_ = m.conn.SetWriteDeadline(time.Now().Add(time.Second))
	control(socket, func(fd int) {
		// WriteMsgUnix refuses a connected datagram socket.
		_ = raw.Write(func(to uintptr) bool {
			return syscall.Sendmsg(int(to), []byte("FDSTORE=1\nFDNAME="+name), syscall.UnixRights(fd), nil, 0) != syscall.EAGAIN
		})
	})
}

// control avoids File.Fd, which would make the socket blocking for all its users.
func control(f *os.File, use func(fd int)) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}

type listener struct {
	net.Listener
	ports *Ports
	port  port
	ended sync.Once
}

func (l *listener) Close() error {
	err := l.Listener.Close()
	l.ended.Do(func() { l.ports.release(l.port) })
	return err
}

// Leave stops accepting, and keeps the port open.
func (l *listener) Leave() {
	l.Listener.Close()
	l.ended.Do(func() { l.ports.hold(l.port) })
}
