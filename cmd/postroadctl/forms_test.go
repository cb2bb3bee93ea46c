package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func inFilter(t rapid.TB, text string) filter.Compare {
	f, err := filter.Parse(filter.Messages, text+" and attempts > 0")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return f.Expr().(filter.And)[0].(filter.Compare)
}

func inObject(t rapid.TB, kind, spec, value string) *directory.Object {
	objs, err := document.DecodeYAML(strings.NewReader("{kind: "+kind+", name: a, spec: {"+fmt.Sprintf(spec, value)+"}}"), value)
	if err != nil {
		t.Fatal(err)
	}
	return objs[0]
}

// sizeEverywhere reads a size as a flag, in a filter and in an object, which must agree.
func sizeEverywhere(t rapid.TB, text string) int64 {
	n, err := octets(text)
	f := inFilter(t, "size > "+text).Number
	o := inObject(t, "VirtualServer", "limits: {maxMessageSize: %q}", text).GetVirtualServer().GetLimits().GetMaxMessageSize()
	if err != nil || f != n || o != n {
		t.Fatalf("%q: flag %d (%v), filter %d, object %d", text, n, err, f, o)
	}
	return n
}

// timeEverywhere is the same for how long something lasts.
func timeEverywhere(t rapid.TB, text string) (d time.Duration) {
	err := syntax.Time(&d).Set(text)
	f := inFilter(t, "age > "+text).Number
	o := inObject(t, "VirtualServer", "retry: {first: %q}", text).GetVirtualServer().GetRetry().GetFirst().AsDuration()
	if err != nil || f != d.Milliseconds() || o != d {
		t.Fatalf("%q: flag %v (%v), filter %d ms, object %v", text, d, err, f, o)
	}
	return d
}

// What is printed is read again, but for what was rounded away.
func TestPrintedParsesBack(t *testing.T) {
	now := time.Date(2030, 5, 4, 12, 0, 0, 0, time.UTC)
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(0, 1<<49).Draw(t, "octets")
		if got := sizeEverywhere(t, syntax.RoundSize(n)); max(got-n, n-got) > n/20+1 {
			t.Fatalf("%d is printed as %s, which is %d", n, syntax.RoundSize(n), got)
		}
		d := time.Duration(rapid.Int64Range(0, 1<<36).Draw(t, "ms")) * time.Millisecond
		if got := timeEverywhere(t, syntax.RoundAge(d.Milliseconds())); (got - d).Abs() > min(d/2, time.Minute) {
			t.Fatalf("%v is read back as %v", d, got)
		}
		then := now.Add(-d)
		for text, within := range map[string]time.Duration{
			view.When(then.UnixMilli(), now): time.Minute, then.Format(time.DateTime): time.Second, then.Format(time.DateTime + ".000"): 0,
		} {
			if got, err := moment(text, now); err != nil || got.Sub(then).Abs() > within {
				t.Fatalf("%q is read back as %v, %v", text, got, err)
			}
		}
		domain := rapid.StringMatching(`[a-z]{1,8}\.example`).Draw(t, "domain")
		listed := "SMTP:" + domain + rapid.StringMatching(`( over [A-Za-z][a-z0-9.-]{0,8})?`).Draw(t, "connector")
		if got := inFilter(t, "destination = "+listed).Text; got != listed || domainOf(listed) != domain {
			t.Fatalf("%q is read back as %q and %q", listed, got, domainOf(listed))
		}
	})
}

// drawAmount writes a number with one of the units.
func drawAmount[N ~int64](t *rapid.T, units map[string]N) (string, N) {
	n := rapid.IntRange(0, 9999).Draw(t, "number")
	unit := rapid.SampledFrom(sortedKeys(units)).Draw(t, "unit")
	written := rapid.SampledFrom([]string{unit, " " + unit, strings.ToUpper(unit), strings.ToLower(unit)}).Draw(t, "written")
	return fmt.Sprint(n) + written, N(n) * units[unit]
}

func TestEveryFormIsOneValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text, n := drawAmount(t, map[string]int64{"": 1, "B": 1, "kB": 1e3, "K": 1 << 10, "MB": 1e6, "M": 1 << 20, "MiB": 1 << 20, "GB": 1e9, "GiB": 1 << 30})
		if got := sizeEverywhere(t, text); got != n {
			t.Fatalf("%q: %d, want %d", text, got, n)
		}
		text, d := drawAmount(t, map[string]time.Duration{"ms": time.Millisecond, "s": time.Second, "m": time.Minute, "min": time.Minute, "hours": time.Hour, "d": 24 * time.Hour, "w": 168 * time.Hour})
		if got := timeEverywhere(t, text); got != d {
			t.Fatalf("%q: %v, want %v", text, got, d)
		}
		address := rapid.StringMatching(`([a-zé][a-z0-9+=_-]{0,9}@|@|@\*\.)[a-z]{1,8}\.example`).Draw(t, "address")
		text = fmt.Sprintf(rapid.SampledFrom([]string{"%s", "<%s>", "mailto:%s", "<MAILTO:%s>", "SMTP:%s", "smtp:<%s>"}).Draw(t, "form"), address)
		for place, got := range map[string]string{
			"flag": syntax.BareAddress(text), "filter": inFilter(t, "sender != "+text).Text,
			"object": inObject(t, "MessageFilter", "senders: [%q]", text).GetMessageFilter().GetSenders()[0],
		} {
			if got != address {
				t.Fatalf("%q in a %s: %q", text, place, got)
			}
		}
	})
}
