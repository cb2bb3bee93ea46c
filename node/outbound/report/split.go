package report

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/spool"
)

// maxNamed is how many recipients one report names. Each takes about a kilobyte, and a host must not refuse a report for its size.
const maxNamed = 2000

// ReportAll is [Writer.Report] for any number of recipients, whose reports may be due to different addresses.
func (r *Writer) ReportAll(kind dsn.Kind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) ([]spool.Incoming, error) {
	var all []spool.Incoming
	for _, group := range r.byAddressee(env, targets, outcomes, content) {
		for some := range slices.Chunk(group, maxNamed) {
			list, err := r.Report(kind, env, pick(targets, some), pick(outcomes, some), content)
			if err != nil {
				discard(all)
				return nil, err
			}
			all = append(all, list...)
		}
	}
	return all, nil
}

// byAddressee groups the indexes of the targets by who gets their report. A rule that names an addressee may test the connector
// or the recipients, so it is asked for each connector and domain.
func (r *Writer) byAddressee(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) [][]int {
	routes := groupBy(len(targets), func(i int) [2]string { return [2]string{outcomes[i].Exit, targets[i].Destination.Domain} })
	if len(routes) == 1 || r.Addressee == nil {
		return [][]int{slices.Concat(routes...)}
	}
	addressees := make([]mail.Address, len(targets))
	for _, route := range routes {
		to, _ := r.Addressee(env, pick(targets, route), pick(outcomes, route), content)
		for _, i := range route {
			addressees[i] = to
		}
	}
	return groupBy(len(targets), func(i int) mail.Address { return addressees[i] })
}

// groupBy groups the numbers below n by a key, and keeps their order.
func groupBy[K comparable](n int, key func(int) K) (groups [][]int) {
	place := map[K]int{}
	for i := range n {
		k := key(i)
		if _, known := place[k]; !known {
			place[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[place[k]] = append(groups[place[k]], i)
	}
	return groups
}

func pick[T any](list []T, indexes []int) []T {
	chosen := make([]T, len(indexes))
	for n, i := range indexes {
		chosen[n] = list[i]
	}
	return chosen
}
