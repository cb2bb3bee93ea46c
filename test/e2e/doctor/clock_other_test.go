//go:build integration && !amd64

package doctor

// The wrong clock depends on the machine code of amd64.
var clockBreakages []breakage
