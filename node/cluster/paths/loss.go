package paths

import (
	"context"
	"time"

	"github.com/postroad/postroad/internal/tcpline"
)

const (
	// With these numbers, a probe finds a loss of 30 % in each direction in about 9 of 10 runs, and one of 3 % in 1 of 100.
	lossHandshakes = 16
	lossEvidence   = 4
	// synTimeout is when Linux first retransmits a SYN.
	synTimeout = time.Second
	// lossTimeout leaves time for at least two retransmissions.
	lossTimeout = 7 * synTimeout / 2
)

// Lossy reports whether the direct path to a server loses many packets. It opens a few connections at once, and looks for
// a mix of TCP handshakes that succeed at the first attempt and ones that need a retransmission. Only the two kernels take
// part and the packets are small, so neither a hung process nor a small MTU looks like loss. A cut link gives no mix either.
func (r *Record) Lossy(ctx context.Context, to Server) bool {
	if r.Via(to.Name) != "" { // Calls take another path.
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lossTimeout)
	defer cancel()
	handshakes := make(chan tcpline.Flow, lossHandshakes)
	for range lossHandshakes {
		go func() { handshakes <- r.handshake(ctx, to.Admin) }()
	}
	// Without enough prompt handshakes there is no verdict, and so no reason to wait for the others.
	giveUp := time.AfterFunc(synTimeout, cancel)
	defer giveUp.Stop()
	prompt, retransmitted := 0, 0
	for range lossHandshakes {
		flow := <-handshakes
		switch {
		case flow.Retransmitted > 0:
			retransmitted++
		case flow.Established && flow.Smoothed < synTimeout/2: // On a slower link, a SYN may be retransmitted although it arrives.
			prompt++
		}
		if prompt >= lossEvidence {
			giveUp.Stop()
		}
		if min(prompt, retransmitted) >= lossEvidence {
			return true
		}
	}
	return false
}

// handshake returns the zero Flow if the connection does not open.
func (r *Record) handshake(ctx context.Context, address string) tcpline.Flow {
	conn, err := r.cfg.DialMail(ctx, address)
	if err != nil {
		return tcpline.Flow{}
	}
	defer conn.Close()
	flow, _ := tcpline.FlowOf(conn)
	return flow
}
