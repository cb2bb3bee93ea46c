package issuer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// protocol is the ALPN name (RFC 7301) of petitions. They share the admin port but not its gRPC
// server, because their senders have no valid certificate.
const protocol = "postroad-issuer"

const (
	maxPetition = 8 << 10
	maxReply    = 16 << 20 // the reply to a join has the whole record
	// connectWithin is short, so that a dead host does not delay the next one for long.
	connectWithin = 5 * time.Second
	// greetWithin is for the handshake with a host that has taken the connection, and petitionWithin for the
	// whole exchange. Both are enough for a satellite link with a full buffer, which also loses a packet.
	greetWithin    = 20 * time.Second
	petitionWithin = 45 * time.Second
)

// Dial connects to a "host:port".
type Dial func(ctx context.Context, address string) (net.Conn, error)

func dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// refusal is the issuer's own answer, so asking another node would not help.
type refusal string

func (r refusal) Error() string { return string(r) }

// connect opens a connection for a petition, to a server that config accepts.
func connect(ctx context.Context, dial Dial, address string, config *tls.Config) (*tls.Conn, error) {
	connecting, connected := context.WithTimeout(ctx, connectWithin)
	defer connected()
	raw, err := dial(connecting, address)
	if err != nil {
		return nil, err
	}
	config.NextProtos = []string{protocol}
	conn := tls.Client(raw, config)
	greeting, greeted := context.WithTimeout(ctx, greetWithin)
	defer greeted()
	if err := conn.HandshakeContext(greeting); err != nil {
		_ = raw.Close()
		if strings.Contains(err.Error(), "no application protocol") {
			return nil, errors.New("the program there is not a node, or its version is too old")
		}
		return nil, err
	}
	return conn, nil
}

// petition sends one petition, but only after config has accepted the server.
func petition(ctx context.Context, dial Dial, address string, config *tls.Config, p *issuerv1.Petition) (*issuerv1.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, petitionWithin)
	defer cancel()
	conn, err := connect(ctx, dial, address, config)
	if err != nil {
		return nil, err
	}
	defer conn.NetConn().Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := protodelim.MarshalTo(conn, p); err != nil {
		return nil, err
	}
	reply := new(issuerv1.Reply)
	if err := (protodelim.UnmarshalOptions{MaxSize: maxReply}).UnmarshalFrom(bufio.NewReader(conn), reply); err != nil {
		return nil, fmt.Errorf("no answer: %w", err)
	}
	if why := reply.GetRefusal(); why != "" {
		return nil, refusal(why)
	}
	return reply, nil
}
