package daily

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func day(n int) time.Time { return time.Date(2026, 1, 1+n, 0, 0, 0, 0, time.UTC) }

func host(n int) string { return fmt.Sprintf("%02x%030d", n, 0) }

func folder(t *testing.T) *Folder {
	return &Folder{Dir: t.TempDir(), Suffix: ".day", MaxSize: 10, Check: func(data []byte) error {
		if string(data) == "bad" {
			return errors.New("the content is damaged")
		}
		return nil
	}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, f *Folder, e Entry, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(f.path(e)), 0o700))
	must(t, os.WriteFile(f.path(e), []byte(text), 0o600))
}

func contents(t *testing.T, f *Folder) (all []string) {
	t.Helper()
	for file, err := range f.Files() {
		must(t, err)
		all = append(all, file.Host[:2]+" "+file.Name+" "+string(file.Data))
	}
	return all
}

func TestHistoryIsHandedOn(t *testing.T) {
	a, b, c := folder(t), folder(t), folder(t)
	handOver := func(identity string, from, to *Folder) {
		for file, err := range from.Files() {
			file.Host = cmp.Or(file.Host, identity)
			must(t, errors.Join(err, to.Adopt(file)))
		}
	}
	put(t, a, Entry{"", day(0)}, "early")
	put(t, b, Entry{"", day(0)}, "b")
	handOver(host(1), a, b)
	put(t, a, Entry{"", day(0)}, "late")
	handOver(host(1), a, b)
	handOver(host(2), b, c)
	want := []string{"01 2026-01-01.day late", "02 2026-01-01.day b"}
	if got := contents(t, c); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, _ := c.List(host(2), host(2), host(3), ".."); !slices.Equal(got, []Entry{{host(2), day(0)}}) {
		t.Errorf("one chosen host has the files %v", got)
	}
}

// Bound on the size of an adopted file, on the files of a host, and on the hosts.
func TestAdoptRefuses(t *testing.T) {
	f := folder(t)
	for i := range maxHosts {
		put(t, f, Entry{host(i), day(0)}, "x")
	}
	for i := range maxFiles {
		put(t, f, Entry{host(2), day(i)}, "x")
	}
	for want, file := range map[string]File{
		"must look like": {host(1), "../2026-01-01.day", nil},
		"in the future":  {host(1), "9999-01-01.day", nil},
		"32 hex digits":  {"..", "2026-01-01.day", nil},
		"10 bytes":       {host(1), "2026-01-01.day", make([]byte, 11)},
		"damaged":        {host(1), "2026-01-01.day", []byte("bad")},
		"500 files":      {host(2), "2020-01-01.day", nil},
		"200 hosts":      {host(255), "2026-01-01.day", nil},
	} {
		if err := f.Adopt(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", file.Name, err, want)
		}
	}
	must(t, f.Adopt(File{host(2), "2026-01-01.day", []byte("again")}))
}

func TestExpiryWithAWrongClock(t *testing.T) {
	f := folder(t)
	for i := range 420 {
		put(t, f, Entry{"", day(i)}, "x")
	}
	put(t, f, Entry{host(2), day(5)}, "x")
	for _, step := range []struct {
		what             string
		from, to, oldest int
	}{
		{"the first dates prove nothing", 410, 416, 0},
		{"every day removes a day", 417, 419, 19},
		{"a year ahead for a week", 785, 791, 26},
		{"corrected", 427, 440, 40},
		{"a year behind", 75, 90, 40},
		{"corrected again", 441, 450, 50},
		{"switched off for a month", 480, 487, 87},
	} {
		for i := step.from; i <= step.to; i++ {
			for range 3 { // restarts add no dates
				must(t, f.Expire(day(i).Add(time.Hour)))
			}
		}
		all, err := f.List(host(2))
		must(t, err)
		if !all[0].Day.Equal(day(step.oldest)) || step.oldest > 5 && len(all) != 420-step.oldest {
			t.Errorf("%s: %d files from %v, want them from %v", step.what, len(all), all[0].Day, day(step.oldest))
		}
	}
	if hosts, _ := f.Hosts(); len(hosts) > 0 {
		t.Errorf("the folders of %v are left", hosts)
	}
}
