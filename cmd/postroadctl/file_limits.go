package main

import (
	"fmt"

	"github.com/postroad/postroad/store/directory/document"
)

const (
	// maxCompared has room for the export of some 300,000 recipients.
	maxCompared = 64 << 20
	// memoryPerOctet leaves some room above the 18 octets that the objects of a file and the answer about them take here.
	memoryPerOctet = 24
)

// applyLimit keeps files from using up the memory. It is zero if nobody knows how much there is.
func applyLimit(memory int64) document.Limit {
	return document.Limit{Octets: memory / memoryPerOctet, Why: fmt.Sprintf(
		"which is the most that postroadctl can read with %d MiB of memory; use fewer objects at a time, or give it more memory", memory>>20)}
}

// compareLimit is the limit of diff and whatif, whose answer about routes the node works out from a single request.
func compareLimit(memory int64) document.Limit {
	if l := applyLimit(memory); 0 < l.Octets && l.Octets < maxCompared {
		return l
	}
	return document.Limit{Octets: maxCompared, Why: "which is the most that can be compared at once; name fewer objects at a time"}
}
