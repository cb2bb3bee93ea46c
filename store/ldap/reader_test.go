package ldap

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/people"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func readerOf(t rapid.TB, servers ...*server) *Reader {
	spec := &directoryv1.DirectorySource{Plaintext: true, Bases: []string{"ou=in", "ou=deep,ou=in"}, Timeout: durationpb.New(time.Hour)}
	for _, s := range servers {
		spec.Urls = append(spec.Urls, s.url)
	}
	r, err := NewReader(spec)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// agrees reads, and compares with what the server has.
func agrees(t rapid.TB, r *Reader, s *server, full bool) Result {
	t.Helper()
	res, err := r.Read(context.Background(), full)
	if err != nil {
		t.Fatal(err)
	}
	// What becomes of members outside the bases shows only in a full run.
	inside := func(dns []string) []string {
		return slices.DeleteFunc(slices.Clone(dns), func(dn string) bool { return strings.HasSuffix(dn, "ou=out") })
	}
	var got, want []string
	for _, e := range res.Entries {
		got = append(got, fmt.Sprint(e.GetDn(), e.GetRecipient().GetAddresses(), inside(e.GetRecipient().GetGroup().GetMembers())))
	}
	s.with(func() {
		for _, o := range s.objects {
			if !o.deleted && strings.HasSuffix(o.dn, "ou=in") {
				want = append(want, fmt.Sprint(o.dn, []string{o.mail}, inside(o.memberDNs())))
			}
		}
	})
	slices.Sort(want)
	if !slices.EqualFunc(got, want, strings.EqualFold) {
		t.Fatalf("%d entries: %.500s\nwant %d: %.500s", len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
	return res
}

func TestPagesAndRanges(t *testing.T) {
	s := newServer(t, 3001)
	s.with(func() {
		for _, n := range []int{1500, 1501, 3000, 3001} {
			s.add("ou=in", s.objects[:n]...)
		}
	})
	agrees(t, readerOf(t, s), s, false)
}

func TestFollowsAnyChanges(t *testing.T) {
	s := newServer(t, 0)
	rapid.Check(t, func(t *rapid.T) {
		r := readerOf(t, s)
		parent := rapid.SampledFrom([]string{"ou=in", "ou=deep,ou=in", "ou=out"})
		s.with(func() {
			s.objects, s.stamp = nil, rapid.SampledFrom([]string{"uSNChanged", ""}).Draw(t, "stamp")
			s.add("ou=in")
		})
		pick := func() *object { return s.objects[rapid.IntRange(0, len(s.objects)-1).Draw(t, "object")] }
		change := func(f func(*object)) func(*rapid.T) {
			return func(*rapid.T) { s.with(func() { s.usn++; f(pick()) }) }
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": change(func(o *object) { s.add(parent.Draw(t, "parent"), o) }),
			"change": change(func(o *object) {
				o.mail = "x" + o.mail
				o.usn = s.usn
			}),
			"move":   change(func(o *object) { o.dn = fmt.Sprintf("cn=p%05d,%s", s.usn, parent.Draw(t, "parent")) }),
			"swap":   change(func(o *object) { other := pick(); o.dn, other.dn = other.dn, o.dn }),
			"delete": change(func(o *object) { o.deleted = true }),
			"fail": func(*rapid.T) {
				left := rapid.IntRange(0, 8).Draw(t, "searches")
				s.with(func() { s.before = func(search) int { left--; return max(cut, min(left, 0)) } })
				_, _ = r.Read(t.Context(), false)
				s.with(func() { s.before = nil })
			},
			"read": func(*rapid.T) { agrees(t, r, s, false) },
		})
		agrees(t, r, s, false)
	})
}

// A read fetches a group while its member has the DN of another entry, and then fails. When the
// other entry is back at that DN, the group must not go on naming it.
func TestMemberBorrowsANameDuringAFailedRead(t *testing.T) {
	for _, parent := range []string{"ou=out", "ou=in"} {
		s := newServer(t, 0)
		var owner, member *object
		s.with(func() {
			owner = s.add("ou=in")
			member = s.add(parent)
			s.add("ou=in", member).dn = "cn=a,ou=in"
		})
		r := readerOf(t, s)
		swap := func() { owner.dn, member.dn = member.dn, owner.dn }
		agrees(t, r, s, false)
		s.with(func() {
			swap()
			s.before = func(q search) int {
				if q.base == member.dn {
					return cut
				}
				return 0
			}
		})
		if _, err := r.Read(t.Context(), false); err == nil {
			t.Fatal("the read did not fail")
		}
		s.with(func() { swap(); s.before = nil })
		agrees(t, r, s, false)
	}
}

func TestFetchesOnlyWhatChanged(t *testing.T) {
	s := newServer(t, 100)
	s.with(func() { s.add("ou=in", s.objects[:2]...) })
	r := readerOf(t, s)
	o := s.objects
	last := agrees(t, r, s, false)
	for _, tc := range []struct {
		name          string
		change        func()
		full, differs bool
		fetched       int
	}{
		{"nothing", func() {}, false, false, 0},
		{"a logon", func() { o[5].usn++ }, false, false, 1},
		{"an address", func() { o[5].usn++; o[5].mail = "new@example.test" }, false, true, 1},
		{"a member moves", func() { o[0].dn = "cn=moved,ou=in" }, false, true, 2},
		{"a deletion", func() { o[9].deleted = true }, false, true, 0},
		{"a full run", func() { o[6].mail = "unstamped@example.test" }, true, true, 100},
		{"another controller", func() {
			s.name = "dc2"
			o[7].mail = "other@example.test"
		}, false, true, 100},
	} {
		s.with(func() { s.fetched = 0; tc.change() })
		res := agrees(t, r, s, tc.full)
		s.with(func() {
			if s.fetched != tc.fetched || (res.Version != last.Version) != tc.differs {
				t.Errorf("%s: %d fetched, want %d; version %d after %d", tc.name, s.fetched, tc.fetched, res.Version, last.Version)
			}
		})
		last = res
	}
}

func TestTwoChangesInOneSecond(t *testing.T) {
	r := readerOf(t)
	synctest.Test(t, func(t *testing.T) {
		for _, want := range []bool{true, false} {
			r.keep(people.Record{DN: "cn=a", Values: map[string][]string{"modifytimestamp": {"20010101000000Z"}}})
			if r.known["cn=a"].stale != want {
				t.Errorf("that it is fetched again is not %v", want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// An entry moves between two pages, to a place that was given already or is still to come.
func TestMovesWhileItIsListed(t *testing.T) {
	for _, to := range []string{"cn=b,ou=in", "cn=z,ou=in"} {
		for _, tc := range []struct{ known, member bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			s := newServer(t, pageSize+10)
			r := readerOf(t, s)
			mover := s.objects[pageSize+5]
			if tc.member {
				s.with(func() { s.add("ou=in", mover).dn = "cn=a,ou=in" })
			}
			if tc.known {
				agrees(t, r, s, false)
			}
			s.with(func() {
				s.before = func(q search) int {
					if q.laterPage() {
						mover.dn = to
					}
					return 0
				}
			})
			agrees(t, r, s, false)
		}
	}
}

func FuzzRanges(f *testing.F) {
	for _, name := range []string{"Member;Range=1500-*", "member", "member;range=1500-1499", "member;range=0-*", "member;range=1500-x", "member;range=1500-9223372036854775807"} {
		f.Add(name)
	}
	s := newServer(f, 0)
	s.with(func() {
		for range 1501 {
			s.add("ou=out")
		}
		s.add("ou=in", s.objects...)
	})
	f.Fuzz(func(t *testing.T, name string) {
		s.with(func() { s.rangeName = name })
		_, err := readerOf(t, s).Read(t.Context(), false)
		if whole := name == "" || strings.ToLower(name) == "member;range=1500-*"; whole != (err == nil) {
			t.Errorf("the rest comes as %q: %v", name, err)
		}
	})
}
