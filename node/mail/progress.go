package mail

// Progress is the delivery state of a message, which another node needs beside the envelope to take it
// over.
type Progress struct {
	// Planned means that Parts lists all unsettled targets, and that reports, journal copies and mail to
	// lists have been created. Otherwise the recipients are still to be resolved, and Parts only gives
	// their Standing.
	Planned bool
	Sender  Sender
	Parts   []Part
}

// HasPlan returns Planned, or false if p is nil.
func (p *Progress) HasPlan() bool { return p != nil && p.Planned }

// Part is a set of targets with the same Standing. A part without targets applies to every target that no
// other part lists.
type Part struct {
	Targets []Target
	Indexes []int // of each target in its node's plan, by which orders name it; nil: not known
	Standing
}

// Standing is the state of a waiting recipient that survives a takeover.
type Standing struct {
	Hold string // the hold that freezes it, as in the key of a queue; "" if it is not frozen
	Note Note   // who froze it and why

	// The SMTP host ("host:port") or the connector to which it was redirected, if any.
	Via       string
	Connector GUID
	// Pinned says that a rule or an administrator has chosen the connector of its targets, here or on an earlier node.
	Pinned bool

	Paused       int64 // ms spent in earlier holds, which do not count for its age
	Notified     bool  // the delay notice was sent
	NotifiedLate bool  // the notice that the DeliverBy time has passed was sent
	Exempt       bool  // an administrator thawed it, so no rule freezes it again
	Caught       bool  // a connector's content filter put it in quarantine
	Unfiltered   bool  // it is Caught because that filter failed, not by its verdict
	Released     bool  // a thaw overruled the filter's verdict
	Excused      bool  // a thaw overruled the filter's failure
}

// Note says who froze something, why, and when (Unix ms).
type Note struct {
	By, Reason string
	At         int64
}
