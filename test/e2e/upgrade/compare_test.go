//go:build integration

package upgrade

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// passing are fields that tell of the running process, its addresses or the present
// moment, not of what is kept.
var passing = map[string]bool{
	"smtpAddress": true, "gossipAddress": true, "adminAddress": true, "bindings": true, "revision": true,
	"oldest_age_ms": true, "last_attempt_unix_ms": true, "next_attempt_unix_ms": true, "leaves_unix_ms": true, "retry_after_ms": true, "until_unix_ms": true,
	"expires_unix_ms": true, "delay_notice_unix_ms": true, "connection_window": true, "looked_at": true, "checked_unix_ms": true, "catalog_age_ms": true,
	"added_unix_ms": true, "removed_unix_ms": true,
}

// grows reports whether a field is a list to which a node adds while it runs. Some counts have the same names.
func grows(name string, value any) bool {
	_, isList := value.([]any)
	return isList && slices.Contains([]string{"changes", "events", "entries", "records"}, name)
}

// reworded turns the sentences of earlier releases into those of today.
var reworded = strings.NewReplacer(" octets", " bytes", "deferred by itself", "this message was deferred",
	" path to the destination", " route to the destination", "` lets it go", "` releases it",
	"highest weight for this server", "chosen by GUID hash",
	"lowest cost of the connectors that can be used", "lowest cost of the usable connectors",
	"first connector of the least-cost path, and this server is a bridgehead of it", "lowest-cost route; this server is a bridgehead of its first connector",
	"this server is a bridgehead of the chosen connector", "this server sends the connector's mail itself",
	"there is no sound way, so mail still uses it", "there is no healthy route, so Postroad keeps trying it and mail may be deferred",
	"that is what the address means now; the ways below are of then", "the address is resolved as it is now, but the routes are from the earlier table",
	"its domain is not ours", "its domain is external",
	"closed: down: north-1: cannot ", "closed: down: north-1: cannot ", // keeps the next pair from adding its words twice
	"closed: down: north-1: ", "closed: down: north-1: cannot send to the next hop: ")

// dialledHost begins the whole reason of a link, which only the process that has met the failure knows.
var dialledHost = regexp.MustCompile(`(cannot send to the next hop: )[^,]*:\d+: `)

func withoutDialledHost(value any) any {
	if text, ok := value.(string); ok {
		return dialledHost.ReplaceAllString(text, "$1")
	}
	return value
}

// compare says what of want is not in got. What only got has is new, and no difference.
func compare(at string, want, got any) (all []error) {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for _, k := range sorted(want) {
			value, there := object[k]
			switch {
			case passing[k]:
			case !there:
				all = append(all, fmt.Errorf("%s.%s is missing, was %v", at, k, want[k]))
			case k == "waiting_for": // older versions said of frozen messages that they expire
				all = append(all, compare(at+"."+k, withoutExpiry(want[k]), withoutExpiry(value))...)
			case grows(k, want[k]), k == "category": // a later version may explain more
				all = append(all, missing(at+"."+k, want[k].([]any), value)...)
			default:
				all = append(all, compare(at+"."+k, want[k], value)...)
			}
		}
	case []any:
		list, _ := got.([]any)
		if len(list) != len(want) {
			return []error{fmt.Errorf("%s has %d elements, had %d\n now %v\n was %v", at, len(list), len(want), got, want)}
		}
		for i := range want {
			all = append(all, compare(fmt.Sprintf("%s[%d]", at, i), want[i], list[i])...)
		}
	default:
		want, got = withoutDialledHost(want), withoutDialledHost(got)
		if text, ok := want.(string); ok && reworded.Replace(text) == got {
			break
		}
		if !reflect.DeepEqual(want, got) {
			all = append(all, fmt.Errorf("%s is %v, was %v", at, got, want))
		}
	}
	return all
}

func withoutExpiry(waitingFor any) string {
	cause, _, _ := strings.Cut(fmt.Sprint(waitingFor), "; messages ")
	return cause
}

func missing(at string, want []any, got any) (all []error) {
	list, _ := got.([]any)
	for _, w := range want {
		if !slices.ContainsFunc(list, func(g any) bool { return len(compare("", w, g)) == 0 }) {
			all = append(all, fmt.Errorf("%s lacks %v", at, w))
		}
	}
	return all
}

func sorted[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }
