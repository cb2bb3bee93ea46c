package routing

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Alike sorts the servers of the maps into classes that route alike in each map, so that one table for each class and map
// answers for all servers. The classes and their servers are in the order of the maps. Self is ignored.
//
// For a message without a bucket, the servers of a class choose the same connector, path and cost, and the message moves,
// waits or has no route at all of them. They may hand it to different bridgeheads, so one may decide [Outbound] where another
// decides [ToNode]. A class has servers of one group only. Servers of two classes may still happen to agree.
func Alike(maps ...Topology) [][]GUID {
	tables := make([]*Table, len(maps))
	for i, top := range maps {
		top.Self = GUID{}
		tables[i] = Build(top)
	}
	return alike(tables...)
}

// alike is [Alike] for tables of nobody.
func alike(tables ...*Table) [][]GUID {
	var views []viewpoints
	for _, t := range tables {
		views = append(views, t.viewpoints())
		// Another bridgehead may send while a link is avoided, and so win a tie.
		for _, sound := range slices.Compact([]*Table{t.sound, t.soundForHigh}) {
			if sound != nil {
				views = append(views, sound.viewpoints())
			}
		}
	}
	var all [][]GUID
	classOf := make(map[string]int)
	seen := make(map[GUID]bool)
	var key []byte
	for _, t := range tables {
		for _, server := range t.serverGUIDs {
			if seen[server] {
				continue
			}
			seen[server] = true
			key = key[:0]
			for _, v := range views {
				key = v.appendKey(key, server)
			}
			i, known := classOf[string(key)]
			if !known {
				i = len(all)
				classOf[string(key)] = i
				all = append(all, nil)
			}
			all[i] = append(all[i], server)
		}
	}
	return all
}

// viewpoints has everything by which the decisions of one server of a map can differ from those of another in its group.
type viewpoints struct {
	t *Table
	// apart are the servers that can use a connector which the others cannot. See [Table.fit] and [Table.off].
	apart   map[GUID]bool
	servers map[GUID]int        // counted by group
	exits   [][]int32           // the connectors that may tie for an address
	ties    map[int32][][]rival // by group; filled on demand
}

// rival is a connector that may tie with others. Each server breaks the tie in its own way; see [Table.ahead].
type rival struct {
	conn  int32
	local []Ranked // nil unless the connector is up and in the server's group
}

func (t *Table) viewpoints() viewpoints {
	v := viewpoints{t: t, apart: make(map[GUID]bool), servers: make(map[GUID]int), exits: t.tiedExits(), ties: make(map[int32][][]rival)}
	for i := range t.top.Servers {
		s := &t.top.Servers[i]
		v.servers[s.Group]++
		if !s.takesMail() {
			v.apart[s.GUID] = true
		}
	}
	for i := range t.top.Connectors {
		if c := &t.top.Connectors[i]; c.Drain == DrainHard && !c.StrictDrain {
			for _, b := range c.Bridgeheads {
				v.apart[b.Server] = true
			}
		}
	}
	return v
}

// appendKey appends octets that are equal only for servers that route alike.
func (v viewpoints) appendKey(key []byte, server GUID) []byte {
	const absent, apart, byConnectors, direct = 0, 1, 2, 3
	i, ok := v.t.serverAt.get(server)
	switch {
	case !ok:
		return append(key, absent)
	case v.apart[server]:
		return append(append(key, apart), server[:]...)
	case v.t.top.asSeenBy(server).Direct:
		key = append(key, direct)
	default:
		key = append(key, byConnectors)
	}
	group := v.t.top.Servers[i].Group
	key = append(key, group[:]...)
	if v.servers[group] == 1 {
		return key
	}
	type lot struct {
		conn  int32
		score uint64
	}
	var lots []lot
	for _, tie := range v.tiesIn(v.t.groupIndex(group)) {
		lots = lots[:0]
		for _, r := range tie {
			c := &v.t.top.Connectors[r.conn]
			lots = append(lots, lot{r.conn, Score(server, c.GUID, c.Weight)})
			key = append(key, byte(trueFirst(mayCross(r.local, server))))
		}
		slices.SortFunc(lots, func(a, b lot) int { return cmp.Compare(a.score, b.score) })
		for _, l := range lots {
			key = binary.AppendVarint(key, int64(l.conn))
		}
	}
	return key
}

// tiesIn lists the sets of connectors that may tie for the servers of a group: exits, and the first steps of paths.
func (v viewpoints) tiesIn(group int32) [][]rival {
	ties, known := v.ties[group]
	if known || group < 0 {
		return ties
	}
	t := v.t
	add := func(conns []int32) {
		if len(conns) < 2 {
			return
		}
		tie := make([]rival, len(conns))
		for i, conn := range conns {
			tie[i].conn = conn
			if n := &t.conns[conn]; n.group == group && n.state == stateUp {
				tie[i].local = t.locals(&t.top.Connectors[conn], nil)
			}
		}
		ties = append(ties, tie)
	}
	for _, exits := range v.exits {
		// A connector that is out of scope can still be chosen by an earlier server, but then nothing ties with it.
		add(slices.DeleteFunc(slices.Clone(exits), func(conn int32) bool { return t.conns[conn].scoped && t.conns[conn].group != group }))
	}
	var first []int32
	for i, end := t.graph.out(group); i < end; i++ {
		if conn := t.graph.edges[i].conn; t.conns[conn].state.usable() {
			first = append(first, conn)
		}
	}
	add(slices.Compact(first))
	v.ties[group] = ties
	return ties
}

// tiedExits lists the sets of connectors that may be equally cheap for an address, each set once.
func (t *Table) tiedExits() [][]int32 {
	var sets [][]int32
	add := func(l *level) {
		var conns []int32
		for _, a := range l.spaces {
			// Within one group the path is the same, so only the cost of the space counts.
			mayTie := func(b space) bool {
				return b.conn != a.conn && t.conns[b.conn].state.usable() && (b.cost == a.cost || t.conns[b.conn].group != t.conns[a.conn].group)
			}
			if t.conns[a.conn].state.usable() && slices.ContainsFunc(l.spaces, mayTie) {
				conns = append(conns, a.conn)
			}
		}
		if len(conns) > 0 {
			sets = append(sets, slices.Compact(conns))
		}
	}
	addAll := func(l *level) {
		add(l)
		for _, own := range l.bySender {
			add(own)
		}
	}
	for _, x := range t.spaces {
		addAll(x.any)
		for _, levels := range []map[string]*level{x.exact, x.ends, x.begins} {
			for _, l := range levels {
				addAll(l)
			}
		}
	}
	slices.SortFunc(sets, slices.Compare)
	return slices.CompactFunc(sets, slices.Equal)
}
