package console

import (
	"sync"
	"time"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// activeFor is how long the map shows mail moving on a connector after it carried a message.
const activeFor = 10 * time.Second

// activity tells which connectors carry mail now. The nodes report only the sum of a day, so it
// compares each report with the one before.
type activity struct {
	mu       sync.Mutex
	reported time.Time
	messages map[string]int64
	grew     map[string]time.Time
}

// observe takes the report of a time, and returns the connectors that are active.
func (a *activity) observe(m *topologyv1.ShowResponse, at time.Time) (active map[string]bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at.After(a.reported) {
		messages := map[string]int64{}
		grew := map[string]time.Time{}
		for _, k := range m.GetConnectors() {
			name := k.GetName()
			messages[name] = k.GetMessages()
			grew[name] = a.grew[name]
			if at.Sub(a.reported) < activeFor && k.GetMessages() > a.messages[name] {
				grew[name] = at
			}
		}
		a.reported = at
		a.messages = messages
		a.grew = grew
	}
	active = map[string]bool{}
	for name, grew := range a.grew {
		active[name] = a.reported.Sub(grew) < activeFor
	}
	return active
}
