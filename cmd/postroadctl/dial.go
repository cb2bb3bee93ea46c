package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/transport"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

const (
	answerWithin = time.Second // how long dial waits for a node before it tries the next
)

// dialer finds a node, and opens the connection to it with the user's certificate.
type dialer struct {
	connection
	access
	endpoint    string // --endpoint
	data        string // --data
	contextName string // --context

	dataFlag     *pflag.Flag
	timeoutGiven bool
	lines        *transport.Lines // measures the line to address
	address      string           // the "host:port" that was dialled last, or "" for a socket
}

// within limits an exchange with the node. Over TCP the limit grows with the line, unless it is fixed by --timeout.
func (d *dialer) within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if d.address == "" || d.timeoutGiven {
		return context.WithTimeout(ctx, limit)
	}
	return d.lines.Within(ctx, d.address, limit)
}

// meansDemo reports whether the user has named a demo's folder, or ./data holds a demo.
func (d *dialer) meansDemo() bool {
	return d.dataFlag.Changed || os.Getenv("POSTROAD_DATA") != "" || endpoints.IsDemo(d.data)
}

// readDemo loads the addresses of the demo. Another program's file in ./data counts as missing.
func (d *dialer) readDemo() (*endpoints.File, error) {
	if !d.meansDemo() {
		return nil, fmt.Errorf("%s of a demo: %w", filepath.Join(d.data, endpoints.FileName), os.ErrNotExist)
	}
	return endpoints.Read(d.data)
}

// dial connects to the first place of the documented order that is there.
func (d *dialer) dial(ctx context.Context, warn func([]string)) (*grpc.ClientConn, error) {
	if d.endpoint != "" {
		if err := d.lookUp(ctx, d.endpoint); err != nil {
			return nil, err
		}
		return d.dialTo(ctx, d.endpoint)
	}
	if d.context != nil {
		return d.dialContext(ctx, warn)
	}
	if f, err := d.readDemo(); err == nil {
		by, err := d.identity(f)
		if err != nil && d.files != trust.Files(f.Admin) {
			return nil, err
		}
		for _, n := range f.Nodes {
			if d.node != "" && !strings.EqualFold(d.node, n.Name) {
				continue
			}
			if conn := answering(ctx, n.AdminSocket, client.Signing(by, n.Name)...); conn != nil {
				d.asked = n.Name
				return conn, nil
			}
		}
		if d.node != "" {
			return nil, fmt.Errorf("--node %s: %s has no such node, or it does not answer", d.node, filepath.Join(d.data, endpoints.FileName))
		}
		return nil, fmt.Errorf("no node of %s answers; is 'postroad up' still running?", filepath.Join(d.data, endpoints.FileName))
	} else if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w; run the command as the owner of that folder, or name a node with --endpoint or --context", err)
	} else if !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w; restart 'postroad up', name the demo's folder with --data, or name a node with --endpoint or --context", err)
	}
	host := container.Current()
	if conn := answering(ctx, host.Socket); conn != nil {
		return d.signed(ctx, conn, "unix:"+host.Socket)
	}
	return nil, d.noService(host.Socket, host.Etc, knock(host.Socket))
}

// knock connects to a socket only to learn why that fails, which gRPC's errors give as text only.
func knock(socket string) error {
	conn, err := net.DialTimeout("unix", socket, answerWithin)
	if err == nil {
		conn.Close()
	}
	return err
}

// noService says why the node of this host did not answer at its socket, and what to do about it.
// knocked is the result of connecting. A host with the folder config has the service installed.
func (d *dialer) noService(socket, config string, knocked error) error {
	_, err := os.Stat(config)
	installed := err == nil
	switch {
	case container.Inside() && errors.Is(knocked, os.ErrPermission):
		return fmt.Errorf("permission denied for %s; run postroadctl as the container's user 6910", socket)
	case container.Inside():
		return fmt.Errorf("no node of this container answers at %s; if the container has just started, wait until it is healthy, and otherwise "+
			"read its log; in another container, name a node with --endpoint or a context", socket)
	case errors.Is(knocked, os.ErrPermission):
		return fmt.Errorf("permission denied for %s: only root and the user postroad may use it; "+
			"run postroadctl with sudo, or import a context that an administrator has made for you with 'postroadctl user add'", socket)
	case errors.Is(knocked, syscall.ECONNREFUSED), errors.Is(knocked, os.ErrNotExist) && installed:
		return fmt.Errorf("the node on this host is not running: nothing listens at %s; "+
			"start it with 'systemctl start postroad', or name another node or socket with --endpoint", socket)
	case errors.Is(knocked, os.ErrNotExist):
		return fmt.Errorf("no node found: there is no readable %s of a demo, and no %s; import a context with 'postroadctl context import', "+
			"name a node with --endpoint, or start a demo with 'postroad up'",
			filepath.Join(d.data, endpoints.FileName), socket)
	}
	return fmt.Errorf("the node on this host does not answer at %s; 'systemctl status postroad' shows its state and its log", socket)
}

// answering connects to a socket if somebody answers there. Connecting alone proves
// nothing: the kernel accepts connections for a process that hangs.
func answering(ctx context.Context, socket string, more ...grpc.DialOption) *grpc.ClientConn {
	conn, err := connect("unix:"+socket, insecure.NewCredentials(), more...)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	_, err = healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
	if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded {
		conn.Close()
		return nil
	}
	return conn
}

// connect takes answers of any size: a list of all recipients has many MiB. HTTPS_PROXY is meant for
// the Internet, so a node is never called through it.
func connect(target string, creds credentials.TransportCredentials, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(target, append(more, grpc.WithNoProxy(), grpc.WithTransportCredentials(creds),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))...)
}

// socketOf returns an endpoint as "unix:PATH", if it names a socket.
func socketOf(endpoint string) (string, bool) {
	path, prefixed := strings.CutPrefix(endpoint, "unix:")
	return "unix:" + path, prefixed || strings.Contains(path, "/")
}

func (d *dialer) dialTo(ctx context.Context, endpoint string) (*grpc.ClientConn, error) {
	d.address = ""
	if socket, ok := socketOf(endpoint); ok {
		conn, err := connect(socket, insecure.NewCredentials())
		if err != nil {
			return nil, err
		}
		return d.signed(ctx, conn, socket)
	}
	f, err := d.readDemo()
	if err != nil {
		f = &endpoints.File{}
	}
	id, err := d.identity(f)
	if err != nil {
		return nil, err
	}
	if id == nil {
		return nil, fmt.Errorf("endpoint %s: over TCP the admin API wants your certificate: choose a context with "+
			"--context ('postroadctl user add' makes one), or give --ca, --cert and --key", endpoint)
	}
	d.address, d.lines = endpoint, new(transport.Lines)
	// transport.Dial also ends a command that waits or follows when the node's host is gone.
	return connect("passthrough:///"+endpoint, credentials.NewTLS(id.ClientTLS("")),
		append(client.Signing(id, ""), grpc.WithContextDialer(d.lines.Measuring(transport.Dial)))...)
}

// access holds the user's certificate, and knows where the certificate authority is.
type access struct {
	files   trust.Files       // --ca, --cert and --key
	caDir   string            // --ca-dir
	context *contexts.Context // the context in use, or nil
	me      *trust.Identity   // the user's certificate once identity has loaded it, or nil
}

// identity loads the caller's certificate, from the flags, or else from the context, or else from
// the demo. It returns nil if there is none.
func (a *access) identity(f *endpoints.File) (_ *trust.Identity, err error) {
	if a.me != nil {
		return a.me, nil
	}
	if a.files == (trust.Files{}) && a.context != nil {
		a.me, err = a.context.Identity()
		return a.me, err
	}
	if a.files == (trust.Files{}) {
		a.files = trust.Files(f.Admin)
	}
	if a.files.CA == "" || a.files.Cert == "" || a.files.Key == "" {
		return nil, nil
	}
	a.me, err = trust.Load(a.files)
	return a.me, err
}

// signed replaces a connection to a socket by one that signs each call, if the caller gave a
// certificate. The node can then act at etcd and at other nodes with the administrator's rights.
func (d *dialer) signed(ctx context.Context, conn *grpc.ClientConn, socket string) (*grpc.ClientConn, error) {
	by, err := d.identity(&endpoints.File{})
	if by == nil && err == nil {
		return conn, nil
	}
	defer conn.Close()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	s, err := nodev1.NewNodeServiceClient(conn).Status(ctx, &nodev1.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return connect(socket, insecure.NewCredentials(), client.Signing(by, s.GetName())...)
}
