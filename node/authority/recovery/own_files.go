package recovery

import "path"

// IsOwnFile reports whether a path names one of Postroad's own files in a configuration folder, such as a node's key.
func IsOwnFile(file string) bool { return placeOf(path.Clean(file)) == FileOwn }
