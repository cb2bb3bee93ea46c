package requestlimit

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// The costs are estimates of memory in octets.
const (
	lobbySize = 64 << 20
	// connectionCost is for the goroutines and buffers of a connection.
	connectionCost = 32 << 10
	// handshakeCost is for a TLS handshake whose octets are not counted. It is the size of the longest chain that crypto/tls reads.
	handshakeCost = 256 << 10
	// headerGrowth is what one octet of a header can become: five octets make an entry of a map.
	headerGrowth = 20
	// headerSlack is what net/http reads beyond MaxHeaderBytes.
	headerSlack = 4 << 10
	// maxReadAhead is more than a server of HTTP/2 buffers for the requests of one connection.
	maxReadAhead = 2 << 20

	// maxFields bounds the header of a request that is being answered.
	maxFields = 256
	// frameSize is the least that HTTP/2 allows. A connection keeps a buffer as large as its largest frame.
	frameSize = 16 << 10
)

// Lobby holds the connections of a server until their clients have signed in. When they cost too
// much together, the client whose connections cost most loses the oldest. Nobody waits, so a
// stranger can shut out neither another address nor a client who has signed in.
//
// The zero value is an empty lobby. It is safe for many goroutines.
type Lobby struct {
	mu       sync.Mutex
	visitors []*visitor // the oldest is first
	cost     int64
}

// visitor is a connection that is in a lobby, or has been.
type visitor struct {
	net.Conn
	lobby  *Lobby
	client netip.Prefix
	gone   atomic.Bool // changes under the lobby's lock, like the fields below

	cost      int64
	read      int64
	maxHeader int64
	answering bool // the header of a request has been read, and is known to have few fields
}

// Enter returns the connection in a form that the lobby watches. It belongs below TLS.
func (l *Lobby) Enter(conn net.Conn) net.Conn { return l.enter(conn, connectionCost) }

// Listener makes every connection of a listener enter.
func (l *Lobby) Listener(inner net.Listener) net.Listener { return entrance{inner, l} }

type entrance struct {
	net.Listener
	lobby *Lobby
}

func (e entrance) Accept() (net.Conn, error) {
	conn, err := e.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return e.lobby.Enter(conn), nil
}

type visitorKey struct{}

// Guard prepares a server whose connections enter a lobby. The server's handler, hooks and
// MaxHeaderBytes must be set before.
func Guard(s *http.Server) {
	if s.HTTP2 == nil {
		s.HTTP2 = &http.HTTP2Config{}
	}
	s.HTTP2.MaxReadFrameSize = frameSize
	s.Handler = withFewFields(s.Handler)
	opened, changed := s.ConnContext, s.ConnState
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if opened != nil {
			ctx = opened(ctx, conn)
		}
		v := visitorOf(conn)
		v.update(func() { v.maxHeader = int64(s.MaxHeaderBytes) + headerSlack })
		return context.WithValue(ctx, visitorKey{}, v)
	}
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		if changed != nil {
			changed(conn, state)
		}
		if state == http.StateActive || state == http.StateIdle {
			v := visitorOf(conn)
			v.update(func() { v.answering = state == http.StateActive })
		}
	}
}

func withFewFields(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fields := len(r.Trailer)
		for _, values := range r.Header {
			fields += len(values)
		}
		if fields > maxFields {
			w.Header().Set("Connection", "close")
			http.Error(w, "The request has too many header fields; send fewer.", http.StatusRequestHeaderFieldsTooLarge)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Admit takes the connection of a request out of its lobby, because the client has signed in.
func Admit(r *http.Request) {
	v, _ := r.Context().Value(visitorKey{}).(*visitor)
	v.leave()
}

// visitorOf returns nil for a connection that has entered no lobby.
func visitorOf(conn net.Conn) *visitor {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	v, _ := conn.(*visitor)
	return v
}

// ClientOf returns an IPv4 address, or the /64 of an IPv6 address, all of which one client has.
func ClientOf(conn net.Conn) netip.Prefix {
	from, _ := conn.RemoteAddr().(*net.TCPAddr)
	address := from.AddrPort().Addr().Unmap()
	network, _ := address.Prefix(min(address.BitLen(), 64))
	return network
}

func (l *Lobby) enter(conn net.Conn, cost int64) *visitor {
	v := &visitor{Conn: conn, lobby: l, client: ClientOf(conn), cost: cost}
	l.mu.Lock()
	l.visitors = append(l.visitors, v)
	l.cost += cost
	l.unlockWithinSize()
	return v
}

// unlockWithinSize closes connections until the rest fit. It closes them without the lock, because
// their Close may take others.
func (l *Lobby) unlockWithinSize() {
	var evicted []*visitor
	for l.cost > lobbySize {
		byClient := map[netip.Prefix]int64{}
		for _, v := range l.visitors {
			byClient[v.client] += v.cost
		}
		v := slices.MaxFunc(l.visitors, func(a, b *visitor) int { return int(byClient[a.client] - byClient[b.client]) })
		l.remove(v)
		evicted = append(evicted, v)
	}
	l.mu.Unlock()
	for _, v := range evicted {
		_ = v.Conn.Close() // its server notices that
	}
}

func (l *Lobby) remove(v *visitor) {
	if !v.gone.Swap(true) {
		l.cost -= v.cost
		l.visitors = slices.DeleteFunc(l.visitors, func(other *visitor) bool { return other == v })
	}
}

func (v *visitor) Read(p []byte) (int, error) {
	n, err := v.Conn.Read(p)
	v.update(func() { v.read += int64(n) })
	return n, err
}

func (v *visitor) Close() error {
	v.leave()
	return v.Conn.Close()
}

// update makes a change, and estimates the cost anew.
func (v *visitor) update(change func()) {
	if v == nil || v.gone.Load() {
		return
	}
	l := v.lobby
	l.mu.Lock()
	defer l.unlockWithinSize()
	if v.gone.Load() {
		return
	}
	change()
	l.cost -= v.cost
	v.cost = connectionCost + min(v.read, maxReadAhead)
	if !v.answering {
		v.cost = connectionCost + max(headerGrowth*min(v.read, v.maxHeader), min(v.read, handshakeCost))
	}
	l.cost += v.cost
}

func (v *visitor) leave() {
	if v == nil || v.gone.Load() {
		return
	}
	v.lobby.mu.Lock()
	defer v.lobby.mu.Unlock()
	v.lobby.remove(v)
}
