package ondisk

// Note says who stopped something, when, and why.
type Note struct {
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
	At     int64  `json:"at"` // Unix ms
}

func (n Note) Text() string { return n.Words("frozen") }

// Words appends the author and the reason to a participle.
func (n Note) Words(s string) string {
	if n.By != "" {
		s += " by " + n.By
	}
	if n.Reason != "" {
		s += ": " + n.Reason
	}
	return s
}
