package document

import (
	"cmp"
	"slices"
	"strings"
)

// Similar returns at most five names that a user may have meant by typed, the best first. Of a
// name with dots, only the last part is compared.
func Similar(names []string, typed string) []string {
	distances := map[string]int{}
	var found []string
	for _, name := range names {
		a := folded(name[strings.LastIndexByte(name, '.')+1:])
		b := folded(typed)
		if len(b) > 2*len(a)+2 {
			continue // a long text would only cost time
		}
		if d := distance(a, b); d <= min(len(b)/3, 2) || len(b) > 2 && strings.HasPrefix(a, b[:len(b)-len(b)/4]) {
			distances[name] = d
			found = append(found, name)
		}
	}
	slices.SortStableFunc(found, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	return found[:min(len(found), 5)]
}

// folded removes the differences between camelCase, snake_case and kebab-case.
func folded(name string) string {
	return strings.ToLower(strings.ReplaceAll(strings.ReplaceAll(name, "_", ""), "-", ""))
}

// distance counts the letters that must be added, removed, replaced or swapped to turn a into b.
func distance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-2][j-2], d[i-1][j], d[i][j-1])
			default:
				d[i][j] = 1 + min(d[i-1][j-1], d[i-1][j], d[i][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
