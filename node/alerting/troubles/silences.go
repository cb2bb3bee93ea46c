package troubles

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

const (
	longestSilence = 90 * day
	// maxSilences counts the ended ones too, which stay in the log for longestSilence.
	maxSilences    = 1000
	maxSilenceText = 300
)

// Silence sets, replaces or ends the silence of a check and an object.
func (l *Log) Silence(req *noticev1.SilenceRequest, by string, now time.Time) (*doctorv1.Silence, error) {
	key := strings.ToLower(strings.TrimSpace(req.GetCheck() + " " + req.GetObject()))
	old := l.silences[key]
	lasts := req.GetForMs()
	switch err := doctor.Known([]string{req.GetCheck()}); {
	case err != nil:
		return nil, err
	case lasts < 0 || lasts > longestSilence.Milliseconds():
		return nil, errors.New("a silence lasts at most 90d; choose a shorter time")
	case lasts == 0 && !inForce(old, now):
		return nil, fmt.Errorf("%q is not silenced; `postroadctl notify silences` lists the silences", key)
	case lasts > 0 && strings.TrimSpace(req.GetReason()) == "":
		return nil, errors.New("a silence needs a reason, which others will read; add --reason")
	case max(len(req.GetReason()), len(req.GetObject())) > maxSilenceText:
		return nil, fmt.Errorf("the reason and the object of a silence have at most %d bytes each; shorten them", maxSilenceText)
	case old == nil && len(l.silences) >= maxSilences:
		return nil, fmt.Errorf("%d different silences were set within 90 days, which is the limit; silence the whole check, or wait", maxSilences)
	}
	s := &doctorv1.Silence{Check: req.GetCheck(), Object: req.GetObject(), By: by, Reason: cmp.Or(req.GetReason(), old.GetReason()),
		ChangedUnixMs: max(now.UnixMilli(), old.GetChangedUnixMs()+1), UntilUnixMs: now.UnixMilli() + lasts}
	l.silences[key] = s
	return s, nil
}

// Silences returns the silences that are in force.
func (l *Log) Silences(now time.Time) (all []*doctorv1.Silence) {
	for _, s := range l.silences {
		if inForce(s, now) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *doctorv1.Silence) int {
		return cmp.Or(cmp.Compare(a.GetCheck(), b.GetCheck()), cmp.Compare(a.GetObject(), b.GetObject()))
	})
	return all
}

// SilenceOf returns the silence that covers a whole finding, or nil. A silence may name the object
// with or without its kind, or the only node of the finding.
func (l *Log) SilenceOf(f *doctorv1.Finding, now time.Time) *doctorv1.Silence {
	_, bare, _ := strings.Cut(f.GetObject(), "/")
	names := []string{f.GetObject(), bare}
	if len(f.GetNodes()) == 1 {
		names = append(names, nodeOf(f), "Server/"+nodeOf(f))
	}
	for _, name := range append(names, "") {
		if s := l.silences[strings.ToLower(strings.TrimSpace(f.GetCode()+" "+name))]; inForce(s, now) {
			return s
		}
	}
	return nil
}

func inForce(s *doctorv1.Silence, now time.Time) bool { return s.GetUntilUnixMs() > now.UnixMilli() }
