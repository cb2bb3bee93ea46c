package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func folder() fs.FS {
	return fstest.MapFS{
		"postroad":            {Data: []byte("node"), Mode: 0o755},
		"postroadctl":         {Data: []byte("client"), Mode: 0o755},
		"ca-certificates.crt": {Data: []byte("roots"), Mode: 0o644},
		"LICENSE":             {Data: []byte("ours"), Mode: 0o644},
		"THIRD-PARTY-NOTICES": {Data: []byte("theirs"), Mode: 0o644},
		"empty":               {Mode: fs.ModeDir | 0o755},
		"full/file":           {},
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func build(t *testing.T) []byte {
	dockerfile, err := os.ReadFile("../../docker/Dockerfile")
	must(t, err)
	img, err := follow(string(dockerfile), folder())
	must(t, err)
	var archive bytes.Buffer
	must(t, img.write(&archive, "arm64", "postroad:1.2.0", time.Unix(1e9, 0).UTC()))
	return archive.Bytes()
}

// unpack returns the contents of the files, and a line for each entry.
func unpack(t *testing.T, r io.Reader) (files map[string][]byte, list string) {
	files = map[string][]byte{}
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return files, list
		}
		must(t, err)
		files[h.Name], err = io.ReadAll(archive)
		must(t, err)
		list += fmt.Sprintf("%v %d:%d %s\n", h.FileInfo().Mode(), h.Uid, h.Gid, h.Name)
	}
}

func TestOurDockerfile(t *testing.T) {
	archive := build(t)
	if !bytes.Equal(archive, build(t)) {
		t.Error("the second archive differs")
	}
	files, _ := unpack(t, bytes.NewReader(archive))
	blob := func(path string) []byte {
		content := files[path]
		if path != fmt.Sprintf("blobs/sha256/%x", sha256.Sum256(content)) {
			t.Fatalf("%s has another digest", path)
		}
		return content
	}
	var images []struct {
		Config string
		Layers []string
	}
	must(t, json.Unmarshal(files["manifest.json"], &images))
	manifest := images[0]
	layer, err := gzip.NewReader(bytes.NewReader(blob(manifest.Layers[0])))
	must(t, err)
	sum := sha256.New()
	_, list := unpack(t, io.TeeReader(layer, sum))

	got := list + string(blob(manifest.Config)) + string(files["manifest.json"])
	for _, want := range []string{
		"-rwxr-xr-x 0:0 usr/bin/postroadctl\n", "-rw-r--r-- 0:0 etc/ssl/certs/ca-certificates.crt\n",
		"-rw-r--r-- 0:0 usr/share/licenses/postroad/LICENSE\n", "-rw-r--r-- 0:0 usr/share/licenses/postroad/THIRD-PARTY-NOTICES\n",
		"drwxr-xr-x 0:0 var/lib/\n", "drwxr-xr-x 6910:6910 var/lib/postroad/\n",
		`"architecture":"arm64"`, `"User":"6910:6910"`, `"Entrypoint":["/usr/bin/postroad"]`, `"POSTROAD_CONTAINER=true"`, `"25/tcp":{}`,
		`"Test":["CMD","/usr/bin/postroad","health"],"Interval":10000000000`, `"RepoTags":["postroad:1.2.0"]`,
		fmt.Sprintf(`"diff_ids":["sha256:%x"]`, sum.Sum(nil)),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestOtherFormsAreRefused(t *testing.T) {
	for _, line := range []string{
		"FROM debian", "RUN true", "WORKDIR /", "USER $ID", "ENV A b", `ENV A="b c"`, `ENV A=b \`, "CMD postroad", "COPY", "COPY postroad",
		"COPY missing /", "COPY full /full", "COPY --chmod=700 postroad /", "HEALTHCHECK NONE", `HEALTHCHECK --retries=3 CMD ["x"]`,
	} {
		if _, err := follow("FROM scratch\n"+line, folder()); err == nil || !strings.Contains(err.Error(), "line 2: "+line) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
