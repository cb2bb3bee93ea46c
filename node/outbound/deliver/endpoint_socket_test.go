package deliver

import "testing"

func TestOnlyAnAbsolutePathIsASocket(t *testing.T) {
	for host, want := range map[string]string{"unix:/run/a": "unix", "/run/a": "unix", "unix:25": "tcp", "a.test": "tcp"} {
		if got := parseHost(host, portSMTP).network; got != want {
			t.Errorf("%s is reached by %s, want %s", host, got, want)
		}
	}
}
