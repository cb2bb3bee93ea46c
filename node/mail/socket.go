package mail

import "strings"

// SocketPath returns the path of the Unix socket that an entry of [Hop.Hosts] names, as "unix:/path" or "/path".
// "unix:25" is a host with a port.
func SocketPath(host string) (path string, ok bool) {
	path = strings.TrimPrefix(host, "unix:")
	return path, strings.HasPrefix(path, "/")
}
