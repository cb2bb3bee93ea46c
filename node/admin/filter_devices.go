package admin

import (
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// filterIn returns the place of a request's filter, or nil if it has none.
func filterIn(req any) *string {
	switch r := req.(type) {
	case *queuev1.ListRequest:
		return &r.Filter
	case *queuev1.MessagesRequest:
		return &r.Filter
	case *queuev1.ActRequest:
		return &r.Filter
	}
	return nil
}

// resolveDevices replaces the names of devices in a request's filter by their addresses. Only the node that is asked does so,
// and all nodes therefore select the same mail, whatever their version or their copy of the configuration.
//
// It must run before the caller's rights are checked, because those checks read the filter and skip one with a name.
func (s *Server) resolveDevices(req any) error {
	text := filterIn(req)
	if text == nil || *text == "" {
		return nil
	}
	named := false
	f, err := filter.ParseWithNames(filter.Messages, *text, func(name string) ([]netip.Prefix, error) {
		named = true
		return s.cfg.Configuration().ClientNetworks(name)
	})
	switch {
	case slices.ContainsFunc(f.Comparisons(), isPatternOfNames):
		return status.Error(codes.InvalidArgument, "filter: client ~ matches only IP addresses; for a device, write client = NAME with its whole name")
	case !named: // The handler reports errors, because it knows whether the filter is for queues.
		return nil
	case err != nil:
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if _, err := filter.Parse(filter.Messages, f.String()); err != nil {
		return status.Error(codes.InvalidArgument,
			"filter: with the addresses of its devices, the filter is too long; name fewer devices, or write their networks in place of the names")
	}
	*text = f.String()
	return nil
}

// isPatternOfNames reports whether a pattern for the client has a letter that no IP address has. Its negation would match all mail.
func isPatternOfNames(c filter.Compare) bool {
	address, _, _ := strings.Cut(strings.ToLower(c.Text), "%") // An IPv6 zone has any letters.
	return c.Field == filter.Client && c.Op == filter.Like && strings.ContainsFunc(address, func(r rune) bool { return r > 'f' })
}
