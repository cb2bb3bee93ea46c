package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

var (
	// postsrsdTable matches the tables that the manuals of postsrsd 1 and 2 give.
	postsrsdTable  = lazyregexp.New(`^(tcp:(localhost|127\.0\.0\.1):1000[12]|socketmap:.*:(forward|reverse))$`)
	postsrsdDomain = lazyregexp.New(`(?m)^\s*(?:SRS_DOMAIN|srs-domain|domains)\s*=[\s{"']*([\w.-]+)`)
)

func isPostsrsd(name, spec string) bool {
	return (name == "sender_canonical_maps" || name == "recipient_canonical_maps") && postsrsdTable().MatchString(spec)
}

// convertSRS replaces postsrsd by Postroad's own Sender Rewriting Scheme.
func (r *recipients) convertSRS() {
	uses := func(name string) bool {
		return slices.ContainsFunc(r.main.list(name), func(spec string) bool { return isPostsrsd(name, spec) })
	}
	if !uses("sender_canonical_maps") && !uses("recipient_canonical_maps") {
		return
	}
	domain := r.main.get("mydomain")
	for _, name := range []string{"/etc/default/postsrsd", "/etc/postsrsd.conf"} {
		file, _ := r.open(name)
		for _, m := range postsrsdDomain().FindAllSubmatch(file, -1) {
			domain = string(m[1])
		}
	}
	domain = strings.ToLower(domain)
	switch {
	case slices.ContainsFunc(r.existing, func(o *directory.Object) bool { return o.GetSrs() != nil }):
	case slices.ContainsFunc(slices.Concat(r.Objects(), r.existing), func(o *directory.Object) bool {
		return slices.ContainsFunc(o.GetRecipientPolicy().GetDomains(), func(d *directoryv1.PolicyDomain) bool { return d.GetDomain() == domain })
	}):
		r.Add("srs", "From the tables of postsrsd.", &directoryv1.SRS{Domain: domain})
	default:
		r.main.notPossible("sender_canonical_maps", "The domain of postsrsd, "+domain+", is in no recipient policy, so forwarded mail keeps its sender.",
			"Add an SRS object with one of your domains.")
		return
	}
	r.main.convertedIfSet("SRS, which rewrites only the senders of forwarded mail, and refuses bounces to the addresses that postsrsd has made",
		"sender_canonical_maps", "recipient_canonical_maps")
}
