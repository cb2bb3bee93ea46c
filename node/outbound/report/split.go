package report

import (
	"bytes"
	"io"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// maxNamed is how many recipients one report names. Each takes about a kilobyte, and a host must not refuse a report for its size.
const maxNamed = 2000

// addressee is a result of Config.Addressee.
type addressee struct {
	to    mail.Address
	named bool
	// copyTo is the address in reportsTo, if the original sender has taken its place.
	copyTo mail.Address
}

// part has the indexes of the targets that share a report.
type part struct {
	addressee
	indexes []int
}

// split divides the targets among reports. A rule that names an addressee may test the connector or the recipients, so it is
// asked for each connector and domain.
func (r *Writer) split(env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) (parts []part) {
	routes := groupBy(len(targets), func(i int) [2]string { return [2]string{outcomes[i].Exit, targets[i].Destination.Domain} })
	if len(routes) > 1 {
		content = readHeaderOnce(content)
	}
	addressees := make([]addressee, len(targets))
	for _, route := range routes {
		a := addressee{to: env.From}
		if r.Addressee != nil {
			a.to, a.named = r.Addressee(env, pick(targets, route), pick(outcomes, route), content)
		}
		for _, i := range route {
			addressees[i] = a
		}
	}
	for _, group := range groupBy(len(targets), func(i int) addressee { return addressees[i] }) {
		for some := range slices.Chunk(group, maxNamed) {
			parts = append(parts, part{addressees[some[0]], some})
		}
	}
	return parts
}

// headerOnly is a message's header in memory, which is all that the rules for an addressee read.
type headerOnly struct {
	mail.Content
	header []byte
}

func (h headerOnly) Open() (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(h.header)), nil
}

// readHeaderOnce spares the disk a read for each of thousands of domains.
func readHeaderOnce(content mail.Content) mail.Content {
	fields, err := header.Of(content)
	if err != nil {
		return content
	}
	return headerOnly{content, append(fields.Bytes(), "\r\n"...)}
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
