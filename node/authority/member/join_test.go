//go:build integration

package member

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/postroad/postroad/internal/testport"
)

func TestPlace(t *testing.T) {
	const ready, fresh = true, false
	member := func(id types.ID, name, host string, started bool) *membership.Member {
		m := &membership.Member{ID: id, RaftAttributes: membership.RaftAttributes{PeerURLs: []string{"https://" + host + ":2380"}}}
		if started {
			m.Attributes = membership.Attributes{Name: name, ClientURLs: []string{"https://" + host + ":2379"}}
		}
		return m
	}
	b := member(0xb, "b", "10.0.0.2", ready)
	for name, c := range map[string]struct {
		members []*membership.Member
		others  int
		lost    []uint64
		free    bool
		cluster string
	}{
		"all start":            {[]*membership.Member{member(1, "", "10.0.0.1", fresh), member(2, "", "10.0.0.2", fresh)}, 0, nil, true, "a=https://10.0.0.1:2380,2=https://10.0.0.2:2380"},
		"it is late":           {[]*membership.Member{member(1, "", "10.0.0.1", fresh), b}, 1, nil, true, "a=https://10.0.0.1:2380,b=https://10.0.0.2:2380"},
		"it lost its disk":     {[]*membership.Member{member(1, "a", "10.0.0.1", ready), b}, 1, []uint64{1}, false, "a=https://10.0.0.1:2380,b=https://10.0.0.2:2380"},
		"it has moved, too":    {[]*membership.Member{member(1, "a", "10.0.0.9", ready), b}, 1, []uint64{1}, false, "a=https://10.0.0.9:2380,b=https://10.0.0.2:2380"},
		"it was renamed":       {[]*membership.Member{member(1, "z", "10.0.0.1", ready), b}, 1, []uint64{1}, false, "z=https://10.0.0.1:2380,b=https://10.0.0.2:2380"},
		"it is an addition":    {[]*membership.Member{b}, 1, nil, false, "b=https://10.0.0.2:2380"},
		"added, old one stays": {[]*membership.Member{member(1, "a", "10.0.0.9", ready), member(3, "", "10.0.0.1", fresh), b}, 1, []uint64{1}, true, "a=https://10.0.0.9:2380,a=https://10.0.0.1:2380,b=https://10.0.0.2:2380"},
	} {
		p := place(c.members, "a", "https://10.0.0.1:2380")
		if len(p.endpoints) != c.others || !slices.Equal(p.lost, c.lost) || p.free != c.free || p.cluster != c.cluster {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

// A third member that starts just after the first election of two others has to wait a moment.
func TestVersionUndecided(t *testing.T) {
	peer := func(cluster string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"etcdserver":"3.7.3","etcdcluster":%q}`, cluster)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	gone := "http://" + testport.Address(t)
	fresh, settled := peer("not_decided"), peer("3.7.0")
	for _, c := range []struct {
		others []string
		want   bool
	}{{[]string{fresh, gone}, true}, {[]string{fresh, settled}, false}, {[]string{gone}, false}} {
		if got := versionUndecided(t.Context(), &http.Transport{DisableKeepAlives: true}, c.others); got != c.want {
			t.Errorf("%v: %v", c.others, got)
		}
	}
}
