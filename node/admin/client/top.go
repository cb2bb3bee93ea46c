package client

import (
	"errors"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// ErrOtherPeriod is the reason why the counts of a node cannot be used.
var ErrOtherPeriod = errors.New("the node answered for another period; upgrade it, or correct its clock")

// CheckTopPeriod fails unless the steps of an answer cover the start and the end that a request names.
// A node that does not know those fields ignores them, and answers for the last hour.
func CheckTopPeriod(req *trackingv1.TopRequest, m *trackingv1.TopResponse) error {
	step := 1000 * m.GetStepSeconds()
	inStep := func(n int, ms int64) bool {
		start := m.GetSinceUnixMs() + int64(n)*step
		return start <= ms && ms < start+step
	}
	if since := req.GetSinceUnixMs(); since != 0 && !inStep(0, since) {
		return ErrOtherPeriod
	}
	if until := req.GetUntilUnixMs(); until != 0 && !inStep(len(m.GetSeries())-1, until-1) {
		return ErrOtherPeriod
	}
	return nil
}
