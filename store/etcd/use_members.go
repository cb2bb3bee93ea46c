package etcd

import (
	"fmt"
	"net/url"
	"slices"

	"github.com/postroad/postroad/internal/secret"
)

// UseMembers makes the client try further members. It is the way to an etcd that was rebuilt on
// another host: [Directory.FollowMembers] then judges that etcd, and remembers it.
func (d *Directory) UseMembers(urls []string) error {
	d.own.mu.Lock()
	defer d.own.mu.Unlock()
	endpoints := d.Endpoints()
	for _, text := range urls {
		if u, err := url.Parse(text); err != nil || u.Scheme != "https" || u.Port() == "" {
			return fmt.Errorf("%s must be the client URL of a member of etcd, such as https://paris-1.example.com:2379", secret.Quote(text))
		}
		if !slices.Contains(endpoints, text) {
			endpoints = append(endpoints, text)
		}
	}
	d.useLocked(endpoints)
	return nil
}
