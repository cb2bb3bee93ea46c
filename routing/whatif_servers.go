package routing

import "slices"

// party is a class of servers of one group that route alike, with the tables of one of them before and after a change.
type party struct {
	servers []GUID
	// idle: the server takes no new mail, while others of its group do. It only sends the mail in its queue.
	idle       bool
	was, would *Table
}

// comparison has the tables of nobody before and after a change, and the servers of each group.
type comparison struct {
	was, would      *Table
	have, wouldHave map[GUID]fits
	// staying are the classes of the servers that are up and in the group in both maps.
	staying map[GUID][][]GUID
}

func newComparison(before, after Topology) comparison {
	before.Self, after.Self = GUID{}, GUID{}
	c := comparison{was: Build(before), would: Build(after), have: fitness(&before), wouldHave: fitness(&after), staying: make(map[GUID][][]GUID)}
	for _, class := range alike(c.was, c.would) {
		a, b := c.was.Server(class[0]), c.would.Server(class[0])
		isUp := a != nil && b != nil && a.Up && b.Up
		if isUp && a.Group == b.Group {
			c.staying[a.Group] = append(c.staying[a.Group], class)
		}
	}
	return c
}

// parties gives at least one party for a group. The first has the tables of the group's speaker.
func (c *comparison) parties(group GUID) []party {
	classes := c.staying[group]
	if len(classes) == 0 {
		one, other := speakers(c.have[group], c.wouldHave[group])
		return []party{{was: c.was.seenBy(one), would: c.would.seenBy(other)}}
	}
	serves := func(class []GUID) bool {
		return c.was.Server(class[0]).takesMail() && c.would.Server(class[0]).takesMail()
	}
	anyServes := slices.ContainsFunc(classes, serves)
	parties, candidates := make([]party, len(classes)), make(fits)
	for i, class := range classes {
		parties[i] = party{servers: class, idle: anyServes && !serves(class)}
		for _, s := range class {
			candidates[s] = c.have[group][s]
		}
	}
	speaker, _ := speakers(candidates, c.wouldHave[group])
	first := slices.IndexFunc(classes, func(class []GUID) bool { return slices.Contains(class, speaker) })
	parties[0], parties[first] = parties[first], parties[0]
	for i := range parties {
		p, server := &parties[i], speaker
		if i > 0 {
			server = p.servers[0]
		}
		p.was, p.would = c.was.seenBy(server), c.would.seenBy(server)
	}
	return parties
}

// result is what becomes of one server's mail for one destination.
type result[R any] interface {
	// open says whether the mail moves.
	open() bool
	equal(R) bool
	// alike is equal, except that it does not matter which server of the group is the bridgehead.
	alike(R) bool
}

// shift is the result for one destination before and after a change. Without servers, it is that of a whole group.
type shift[R result[R]] struct {
	before, after R
	servers       []GUID
}

// turn is negative if the mail stops, positive if it moves again, and otherwise 0.
func (s *shift[R]) turn() int { return trueFirst(s.before.open()) - trueFirst(s.after.open()) }

func (s *shift[R]) agrees(o *shift[R]) bool {
	return s.before.alike(o.before) && s.after.alike(o.after)
}

// changes turns the shifts of a group's parties, in their order, into those that are worth listing: at most one for the whole
// group if its servers agree, and otherwise one for each set of servers whose result changes in the same way. An idle server
// counts only if its mail stops or moves again, and that of some other server does not.
// Otherwise most drains of a server would split the group.
func changes[R result[R]](parties []party, shifts []shift[R]) []shift[R] {
	common := slices.IndexFunc(parties, func(p party) bool { return !p.idle })
	agree, commonTurn := true, shifts[common].turn()
	for i := range shifts {
		if s := &shifts[i]; i != common && !parties[i].idle && !s.agrees(&shifts[common]) {
			agree = false
			if s.turn() != commonTurn {
				commonTurn = 0
			}
		}
	}
	silent := func(i int) bool { return parties[i].idle && (shifts[i].turn() == 0 || shifts[i].turn() == commonTurn) }
	idleCounts := false
	for i := range parties {
		idleCounts = idleCounts || parties[i].idle && !silent(i)
	}
	if agree && !idleCounts {
		if common > 0 && shifts[0].agrees(&shifts[common]) {
			common = 0 // the speaker decides between Outbound and ToNode
		}
		if shifts[common].before.equal(shifts[common].after) {
			return nil
		}
		return shifts[common : common+1]
	}
	var list []shift[R]
	for i := range shifts {
		s := &shifts[i]
		if s.before.alike(s.after) || silent(i) {
			continue
		}
		at := slices.IndexFunc(list, func(o shift[R]) bool { return s.agrees(&o) })
		if at < 0 {
			at, list = len(list), append(list, *s)
		}
		list[at].servers = append(list[at].servers, parties[i].servers...)
	}
	return list
}
