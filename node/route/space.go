package route

import "github.com/postroad/postroad/node/mail"

// Space returns the address space under which mail for an outside destination is counted, such as "SMTP:*.net". An address
// space is a connector's pattern for the addresses that it takes, and the most specific pattern of any connector counts.
// If no pattern matches, the result is the wildcard for the destination's type of address.
func (r *Route) Space(dest mail.Destination) string {
	if space := r.current.Load().table.Space(dest.Type, dest.Domain); space != "" {
		return space
	}
	return dest.Type + ":*"
}
