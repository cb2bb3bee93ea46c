package document

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

// Bound on the files of a command: their size is refused before they are parsed.
func TestFilesBeyondTheLimitAreNotParsed(t *testing.T) {
	limit := Limit{Octets: 1 << 20, Why: "which is too much"}
	folder := t.TempDir()
	write := func(name string, size int) string {
		text, path := "kind: RoutingGroup\nname: "+name+"\n#", filepath.Join(folder, name+".yaml")
		if err := os.WriteFile(path, []byte(text+strings.Repeat("x", size-len(text))), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	half, rest, whole := write("half", 1<<19), write("rest", 1<<19), write("whole", 1<<20+1)
	const together = "the files together have more than 1 MiB, which is too much"
	piped := func() io.Reader { return strings.NewReader("{kind: RoutingGroup, name: piped}") }
	for name, c := range map[string]struct {
		paths []string
		stdin io.Reader
		want  string
	}{
		"exactly the limit":         {[]string{half, rest}, nil, ""},
		"a small pipe":              {[]string{half, Stdin}, piped(), ""},
		"one file":                  {[]string{whole}, nil, whole + ": has more than 1 MiB, which is too much"},
		"a folder":                  {[]string{folder}, nil, together},
		"a pipe beside files":       {[]string{half, rest, Stdin}, piped(), together},
		"endless standard input":    {[]string{Stdin}, endless{}, "standard input: has more than 1 MiB, which is too much"},
		"an endless file of a name": {[]string{"/dev/zero"}, nil, "/dev/zero: has more than 1 MiB, which is too much"},
	} {
		switch req, _, err := ApplyRequest(c.paths, c.stdin, limit); {
		case c.want == "" && (err != nil || len(req.GetObjects()) != 2):
			t.Errorf("%s: %d objects, %v", name, len(req.GetObjects()), err)
		case c.want != "" && (err == nil || err.Error() != c.want):
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
}
