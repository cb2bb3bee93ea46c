package routing

import (
	"slices"
	"strconv"
	"strings"
)

// Reservation reserves a connector for the senders whom one entry names.
type Reservation struct {
	Sender SenderID
	// Rank orders the entries that name one sender: the highest wins.
	Rank int
	// Name is the entry as explanations show it.
	Name string
}

// before says whether a reservation is tried before another one.
func (r *Reservation) before(o *Reservation) bool {
	return r.Rank > o.Rank || r.Rank == o.Rank && r.Sender < o.Sender
}

// add puts a space into the level of its pattern. That of a reserved connector goes into a level
// for each of its senders instead, so that a decision never looks at the connectors of others.
func (l *level) add(s space, senders []Reservation) {
	if len(senders) == 0 {
		l.spaces = append(l.spaces, s)
		return
	}
	l.reserved = append(l.reserved, s)
	if l.bySender == nil {
		l.bySender = make(map[SenderID]*level)
	}
	for i := range senders {
		own := l.bySender[senders[i].Sender]
		if own == nil {
			own = &level{reservation: &senders[i], wildcard: l.wildcard}
			l.bySender[senders[i].Sender] = own
		}
		own.spaces = append(own.spaces, s)
	}
}

// next gives the next level that the cursor's sender may use, nil at the end. Within one pattern
// the levels that are reserved for the sender come first, by their rank.
func (c *cursor) next() *level {
	if c.within == nil {
		l := c.nextPattern()
		if l == nil || l.bySender == nil {
			return l
		}
		c.within = l
	}
	var best *level
	for i := range c.sender.Len() {
		own := c.within.bySender[c.sender.ID(i)]
		if own == nil {
			continue
		}
		untried := c.last == nil || c.last.before(own.reservation)
		if !untried {
			continue
		}
		if best == nil || own.reservation.before(best.reservation) {
			best = own
		}
	}
	if best != nil {
		c.last = best.reservation
		return best
	}
	best = c.within
	c.within = nil
	c.last = nil
	return best
}

// barredIn is [question.barred] for a connector of a level. A reserved connector that is disabled or
// drained counts as down, or its senders' mail would leave with the credentials of another one.
// So does a connector with a strict drain or one that guards, or a less specific one would bypass its TLS policy.
func (q *question) barredIn(l *level, conn int32) barrier {
	bar := q.barred(conn, true)
	paused := bar == barDisabled || bar == barDrained
	if paused && (l.reservation != nil || q.t.strictlyDrained(conn) || q.t.guards(l, conn)) {
		return q.t.top.Connectors[conn].bars(q.m)
	}
	return bar
}

// confines gives the barrier by which a reserved level keeps a message from the levels after it, or
// barNone. A sender chooses size and priority, and must not get another account's credentials by
// them. The other restrictions and the scope are an administrator's exceptions to the reservation.
func (q *question) confines(l *level) barrier {
	if l.reservation == nil {
		return barNone
	}
	for _, s := range l.spaces {
		bar := q.barredIn(l, s.conn)
		chosenBySender := bar == barSize || bar == barPriority
		if chosenBySender && !q.t.conns[s.conn].falls && q.t.top.Connectors[s.conn].takes(q.m) {
			return bar
		}
	}
	return barNone
}

// confined decides for a message that a level confines.
func confined(l *level, bar barrier) Decision {
	connectors := "the connectors that are reserved for " + l.reservation.Name
	if bar == barSize {
		return Decision{Kind: NoRoute, TooLarge: true, Reason: "larger than " + connectors + " allow"}
	}
	return Decision{Kind: NoRoute, Reason: connectors + " exclude messages of this priority"}
}

// reservedAnywhere says whether a connector in scope serves SMTP:* for the message's sender.
func (q *question) reservedAnywhere(x *spaceIndex) bool {
	sender := q.m.reservedSender().reserving()
	for i := 0; x != nil && i < sender.Len(); i++ {
		if own := x.any.bySender[sender.ID(i)]; own != nil && slices.ContainsFunc(own.spaces, func(s space) bool { return !q.t.away(s.conn) }) {
			return true
		}
	}
	return false
}

// forOthers lists the connectors that serve an address, but are reserved for other senders.
func (q *question) forOthers(cur cursor) (conns []int32) {
	var skip map[int32]bool
	for l := cur.nextPattern(); l != nil; l = cur.nextPattern() {
		if l.bySender == nil {
			continue
		}
		if skip == nil {
			skip = make(map[int32]bool)
		}
		for i := range cur.sender.Len() {
			if own := l.bySender[cur.sender.ID(i)]; own != nil {
				for _, s := range own.spaces {
					skip[s.conn] = true
				}
			}
		}
		for _, s := range l.reserved {
			if !skip[s.conn] {
				conns = append(conns, s.conn)
				skip[s.conn] = true
			}
		}
	}
	return conns
}

// noteOthers names the connectors of other senders in one line, since there may be hundreds.
func (q *question) noteOthers(cur cursor) {
	conns := q.forOthers(cur)
	if len(conns) == 0 {
		return
	}
	var names []string
	for _, conn := range conns[:min(len(conns), maxListed)] {
		names = append(names, q.t.top.Connectors[conn].Name)
	}
	if more := len(conns) - len(names); more > 0 {
		names = append(names, "and "+strconv.Itoa(more)+" more")
	}
	q.note("reserved for other senders: " + strings.Join(names, ", "))
}

// yielding records the levels of the same pattern that a reservation has kept from being tried.
func (r *recorder) yielding(cur *cursor) {
	if cur.last == nil {
		return
	}
	why := "a connector that is reserved for " + cur.last.Name + " goes first"
	for cur.within != nil {
		r.level(cur.next(), -1, why)
	}
}

// senderSpaces are the address spaces of the connectors that are reserved for one sender.
type senderSpaces struct {
	sender   SenderSet
	spaces   []pattern
	examples []string
}

// spacesOfSenders finds the reserved address spaces of each sender in both maps.
func spacesOfSenders(senders []SenderSet, maps ...*Topology) []senderSpaces {
	if len(senders) == 0 {
		return nil
	}
	reserved := make(map[SenderID][]*Connector)
	for _, top := range maps {
		for i := range top.Connectors {
			for _, r := range top.Connectors[i].Senders {
				reserved[r.Sender] = append(reserved[r.Sender], &top.Connectors[i])
			}
		}
	}
	all := make([]senderSpaces, len(senders))
	for n, s := range senders {
		var own Topology
		for i := range s.Len() {
			for _, c := range reserved[s.ID(i)] {
				own.Connectors = append(own.Connectors, Connector{AddressSpaces: c.AddressSpaces})
			}
		}
		all[n] = senderSpaces{sender: s, spaces: spacesOf(&own)}
		for _, p := range all[n].spaces {
			all[n].examples = append(all[n].examples, p.example())
		}
	}
	return all
}

// moves is [spaceMoves] for mail like m from the sender.
func (s *senderSpaces) moves(parties []party, from GUID, m Message) []SpaceMove {
	m.Sender, m.ReservedSender = s.sender, ""
	moves := spaceMoves(parties, from, s.spaces, s.examples, &m)
	for i := range moves {
		moves[i].Sender = s.sender
	}
	return moves
}
