package deliver

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// headStart is how long a host may be silent before the next one is tried as well. A host
// without power never answers, and waiting for it would leave no time for the others.
const headStart = time.Second

// ProbeAny tries hops in their order until one answers. Without any hop (a drop directory,
// delivery by DNS) there is nothing to fail.
func ProbeAny(ctx context.Context, hops []mail.Hop, probe func(context.Context, mail.Hop) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var probes sync.WaitGroup
	defer probes.Wait()
	defer cancel()
	type answer struct {
		hop int
		err error
	}
	answers := make(chan answer, len(hops))
	failed := make([]string, len(hops))
	next := time.NewTimer(headStart)
	defer next.Stop()
	for begun, open := 0, 0; begun < len(hops) || open > 0; {
		if begun < len(hops) {
			i := begun
			begun, open = begun+1, open+1
			probes.Go(func() { answers <- answer{i, probe(ctx, hops[i])} })
			next.Reset(headStart)
		}
		for waiting := true; waiting && open > 0; {
			select {
			case a := <-answers:
				if a.err == nil {
					return nil
				}
				failed[a.hop] = probeReason(hops[a.hop], a.err)
				open = open - 1
				waiting = begun == len(hops)
			case <-next.C:
				waiting = begun == len(hops)
			}
		}
	}
	if len(hops) == 0 {
		return nil
	}
	return errors.New(strings.Join(failed, "; ")) // one line: it goes into tables and logs
}

// probeReason becomes the reason of a link that is down. The error names a host by its
// address already, so only the name of a node is added.
func probeReason(h mail.Hop, err error) string {
	if h.Kind == mail.HopNode {
		return h.Name + ": " + err.Error()
	}
	return err.Error()
}
