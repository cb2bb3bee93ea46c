package postfix

import _ "embed"

//go:embed defaults.txt
var defaultsFile string

// defaults are the parameters of Postfix 3.7 with their defaults, for a source that does not bring its own.
// A test holds them against `postconf -d`. The map is never written.
var defaults = assignments(defaultsFile)
