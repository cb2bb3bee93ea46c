package livelog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap/zapcore"
)

// A changed level applies for DefaultDuration unless another time is given, and never for longer
// than MaxDuration, so that a forgotten debug level cannot fill a disk.
const (
	DefaultDuration = 15 * time.Minute
	MaxDuration     = 24 * time.Hour
)

// Part is a part of a node that has its own log level.
type Part struct{ Name, About string }

const (
	// ownPart has the lines of loggers without a name.
	ownPart = "node"
	// auditPart logs the actions of administrators, so nobody may make it quieter.
	auditPart = "admin"
	allParts  = "all"
)

// Parts lists the parts by name. A part's name is the name of its logger.
func Parts() []Part {
	return []Part{
		{"acme", "orders and renewals of public certificates"},
		{auditPart, "calls of the admin API"},
		{"catalog", "the node's copy of the configuration"},
		{"console", "sign-ins and faults of the web console"},
		{"deliver", "outbound connections and local delivery"},
		{"dequeue", "fetching mail from a provider"},
		{"devices", "the records of what devices send"},
		{"directory", "the connection to etcd"},
		{"dns", "DNS questions about mail"},
		{"doctor", "the checks that run by themselves"},
		{"forwarding", "connections through neighbours"},
		{"hosts", "the addresses of other nodes and of etcd"},
		{"issuer", "joins of hosts and renewals of their certificates"},
		{"keys", "rotation of DKIM keys and SRS secrets"},
		{"ledger", "the count of mail that enters and leaves"},
		{"linkstate", "the exchange of link state with other nodes"},
		{"metrics", "the metrics endpoint"},
		{"milter", "mail filters"},
		{ownPart, "start, stop and certificates"},
		{"notice", "notices of trouble, and heartbeats"},
		{"pickup", "the pickup and replay folders"},
		{"pressure", "shortage of disk space or memory"},
		{"queue", "queues, retries and actions on waiting mail"},
		{"reports", "bounces and other reports"},
		{"routing", "routing tables and the choice of the next hop"},
		{"secondcopy", "second copies on other nodes"},
		{"smtp", "inbound SMTP sessions"},
		{"sources", "imports from LDAP directories"},
		{"spool", "the database of queued mail"},
		{"top", "the counts for postroadctl top"},
		{"tracking", "the steps of each message"},
		{"webhook", "events for webhooks"},
	}
}

// partOf returns the part that a logger belongs to.
func partOf(logger string) string {
	if logger == "" {
		return ownPart
	}
	part, _, _ := strings.Cut(logger, ".")
	return part
}

// ParseParts checks names that a person has typed, and returns them in lower case. The name "all"
// stands for every part.
func ParseParts(names []string) ([]string, error) {
	var known, parts []string
	for _, p := range Parts() {
		known = append(known, p.Name)
	}
	for _, name := range names {
		switch lower := strings.ToLower(strings.TrimSpace(name)); {
		case lower == allParts:
			parts = append(parts, known...)
		case slices.Contains(known, lower):
			parts = append(parts, lower)
		default:
			return nil, fmt.Errorf("no part is called %q; use %s or one of %s", name, allParts, strings.Join(known, ", "))
		}
	}
	return parts, nil
}

// ParseLevel reads the name of a level.
func ParseLevel(name string) (zapcore.Level, error) {
	level, err := zapcore.ParseLevel(strings.ToLower(name))
	if err != nil || name == "" || level > zapcore.ErrorLevel {
		return 0, fmt.Errorf("no level is called %q; use debug, info, warn or error", name)
	}
	return level, nil
}

// Levels has the log level of each part.
type Levels struct {
	configured zapcore.Level
	now        atomic.Pointer[levelSet]
	change     sync.Mutex
	timer      *time.Timer // It fires when the next change ends.
}

// levelSet is never modified once it is in use.
type levelSet struct {
	lowest  zapcore.Level
	changed map[string]change
}

type change struct {
	level zapcore.Level
	until time.Time
}

func newLevels(configured zapcore.Level) *Levels {
	l := &Levels{configured: configured}
	l.now.Store(&levelSet{lowest: configured})
	return l
}

// Configured returns the level to which all parts return.
func (l *Levels) Configured() zapcore.Level { return l.configured }

// Of returns the level of a part, and the time at which it ends. The time is zero if the level
// was not changed.
func (l *Levels) Of(part string) (level zapcore.Level, until time.Time) {
	if c, ok := l.now.Load().changed[part]; ok {
		return c.level, c.until
	}
	return l.configured, time.Time{}
}

// Set gives the named parts a level for some time. A duration of 0 means DefaultDuration, and the
// level "reset" ends an earlier change. After an error nothing has changed.
func (l *Levels) Set(names []string, levelName string, d time.Duration) error {
	parts, level, err := l.check(names, levelName, d)
	if err != nil {
		return err
	}
	d = cmp.Or(d, DefaultDuration)
	l.edit(func(changed map[string]change) {
		for _, part := range parts {
			changed[part] = change{level, time.Now().Add(d)}
			quietensAudit := part == auditPart && level > l.configured && level > zapcore.InfoLevel
			if level == l.configured || quietensAudit {
				delete(changed, part)
			}
		}
	})
	return nil
}

// check returns the parts and the level that the arguments of Set stand for.
func (l *Levels) check(names []string, levelName string, d time.Duration) (parts []string, level zapcore.Level, err error) {
	if parts, err = ParseParts(names); err != nil {
		return nil, 0, err
	}
	switch {
	case len(parts) == 0:
		return nil, 0, errors.New("name at least one part, or all")
	case d < 0 || d > MaxDuration:
		return nil, 0, errors.New("a level can be changed for at most 24h; log.level in node.yaml sets it permanently")
	case strings.EqualFold(levelName, "reset"):
		return parts, l.configured, nil
	}
	if level, err = ParseLevel(levelName); err != nil {
		return nil, 0, fmt.Errorf("no level is called %q; use debug, info, warn, error or reset", levelName)
	}
	if level > zapcore.InfoLevel && slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, auditPart) }) {
		return nil, 0, errors.New("the part admin logs what administrators do, so it cannot be made quieter; use debug, info or reset")
	}
	return parts, level, nil
}

// edit applies a change, drops the changes that have ended, and sets the timer for the next end.
func (l *Levels) edit(apply func(map[string]change)) {
	l.change.Lock()
	defer l.change.Unlock()
	next := &levelSet{lowest: l.configured, changed: map[string]change{}}
	maps.Copy(next.changed, l.now.Load().changed)
	apply(next.changed)
	soonest := MaxDuration
	for part, c := range next.changed {
		left := time.Until(c.until)
		if left <= 0 {
			delete(next.changed, part)
			continue
		}
		next.lowest = min(next.lowest, c.level)
		soonest = min(soonest, left)
	}
	l.now.Store(next)
	if l.timer != nil {
		l.timer.Stop()
	}
	if len(next.changed) > 0 {
		l.timer = time.AfterFunc(soonest, func() { l.edit(func(map[string]change) {}) })
	}
}

// Gate returns a core that passes a line on only if the level of its part allows it.
func (l *Levels) Gate(core zapcore.Core) zapcore.Core { return gate{core, l} }

type gate struct {
	zapcore.Core
	levels *Levels
}

// Enabled does not know the part, so it answers for the part that logs most.
func (g gate) Enabled(level zapcore.Level) bool { return level >= g.levels.now.Load().lowest }

func (g gate) With(fields []zapcore.Field) zapcore.Core { return gate{g.Core.With(fields), g.levels} }

func (g gate) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if level, _ := g.levels.Of(partOf(e.LoggerName)); e.Level < level {
		return checked
	}
	return g.Core.Check(e, checked)
}
