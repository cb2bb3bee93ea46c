package console

import (
	"io/fs"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/postroad/postroad/node/admin/manual"
)

// A node starts without reading its pages, so only this test finds a broken one before a user does.
func TestEveryPageLoads(t *testing.T) {
	all, err := loadTemplates(files, nil, manual.Manual{})
	if err != nil || len(all.pages) == 0 {
		t.Fatalf("%d pages, %v", len(all.pages), err)
	}
	for name, load := range all.pages {
		if _, err := load(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// countedFiles counts how often the page "good" is read.
type countedFiles struct {
	fstest.MapFS
	reads atomic.Int32
}

func (c *countedFiles) ReadFile(name string) ([]byte, error) {
	if name == "templates/good.html" {
		c.reads.Add(1)
	}
	return fs.ReadFile(c.MapFS, name)
}

func TestPageIsLoadedOnceAtItsFirstUse(t *testing.T) {
	source := &countedFiles{MapFS: fstest.MapFS{
		"templates/parts/frame.html": {Data: []byte(`{{define "frame"}}{{end}}{{define "title"}}<h1>{{.Title}}</h1>{{end}}`)},
		"templates/good.html":        {Data: []byte(`{{template "title" .}}`)},
		"templates/broken.html":      {Data: []byte(`{{if}}`)},
	}}
	all, err := loadTemplates(source, nil, manual.Manual{})
	if err != nil || source.reads.Load() != 0 {
		t.Fatalf("the start has read the page %d times: %v", source.reads.Load(), err)
	}
	// The sign-in page uses the frame before any other page is loaded.
	if err := all.frame.ExecuteTemplate(httptest.NewRecorder(), "frame", nil); err != nil {
		t.Fatal(err)
	}
	r := &request{Request: httptest.NewRequest("GET", "/", nil)}
	var browsers sync.WaitGroup
	for range 8 {
		browsers.Go(func() {
			if html, err := all.execute(&content{template: "good", title: "a<b"}, r); err != nil || html != "<h1>a&lt;b</h1>" {
				t.Errorf("got %q, %v", html, err)
			}
		})
	}
	browsers.Wait()
	if reads := source.reads.Load(); reads != 1 {
		t.Errorf("the page was read %d times", reads)
	}
	for _, name := range []string{"broken", "missing"} {
		if _, err := all.execute(&content{template: name}, r); err == nil {
			t.Errorf("the page %q gives no error", name)
		}
	}
}
