// Package testsize makes tests smaller under -short, the flag of `make test`. The slices of `make test-all` run the full sizes.
//
// A smaller size keeps every assertion, every recorded story, and every seed that has once failed.
package testsize

import "testing"

// Cases returns how many of n random cases a test draws. Under -short that is a fifth, as in rapid, rounded up.
func Cases[N int | int64 | uint64](n N) N { return Of(n, (n+4)/5) }

// Of chooses between two sizes of an input.
func Of[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}
