package view

import (
	"fmt"
	"time"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Silenced says who has silenced a finding, until when and why. It is empty if nobody has.
func Silenced(f *doctorv1.Finding) string {
	s := f.GetSilence()
	if s == nil {
		return ""
	}
	return OneLine(fmt.Sprintf("Silenced by %s until %s: %s", s.GetBy(), silenceEnd(s), s.GetReason()))
}

// Silences has a row for each silence.
func Silences(all ...*doctorv1.Silence) Table {
	t := NewTable("CHECK", "OBJECT", "UNTIL", "BY", "REASON")
	for _, s := range all {
		t.Add(s.GetCheck(), Dash(s.GetObject()), silenceEnd(s), s.GetBy(), s.GetReason())
	}
	return t
}

func silenceEnd(s *doctorv1.Silence) string {
	return time.UnixMilli(s.GetUntilUnixMs()).UTC().Format("2006-01-02 15:04 UTC")
}
