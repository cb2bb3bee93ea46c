//go:build integration

// Package manual builds the manual's website and reads it with Chromium, and runs commands of the page on gRPC and of the tour.
package manual

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var screenshots = flag.String("screenshots", "", "a folder for pictures of the site, wide and narrow")

// build builds the site of the repository in root, as `make site` does, but into a new folder.
func build(t *testing.T, root string) (site string, result harness.Result) {
	t.Helper()
	site = t.TempDir()
	return site, harness.Command(t, "", harness.Program(t, "mkdocs"), "build",
		"--config-file", filepath.Join(root, "deploy/site/mkdocs.yml"), "--site-dir", site)
}

// smallRepository has the settings of the real site, an index that lists guide.md, and the given files.
func smallRepository(t *testing.T, files map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	harness.Must(t, os.CopyFS(filepath.Join(root, "deploy/site"), os.DirFS(filepath.Join(harness.Root(t), "deploy/site"))))
	all := map[string]string{"docs/README.md": "# Index\n\n## Learn\n\n| Page |\n|---|\n| [the guide](guide.md) |\n"}
	maps.Copy(all, files)
	for name, text := range all {
		path := filepath.Join(root, name)
		harness.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		harness.WriteFile(t, path, text)
	}
	return root
}

func TestFaultsFailTheBuild(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ file, text, want string }{
		"page":          {"guide.md", "[a](gone.md)", "docs/guide.md: link to gone.md: the repository has no such file"},
		"source file":   {"guide.md", "[a](../gone.go)", "link to ../gone.go: the repository has no such file"},
		"anchor":        {"guide.md", "[a](README.md#gone)", "link to README.md#gone: that page has no such heading"},
		"other host":    {"guide.md", "![a](https://pictures.example/a.png)", "loads nothing from other hosts"},
		"unlisted page": {"new.md", "# New", "docs/new.md is missing from the navigation"},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{"docs/guide.md": "# Guide"}
			files["docs/"+c.file] = c.text
			_, result := build(t, smallRepository(t, files))
			harness.Must(t, result.Says(1, c.want, "Aborted with 1 warning"))
		})
	}
}

func TestPagesReadAsOnGitHub(t *testing.T) {
	t.Parallel()
	site, result := build(t, smallRepository(t, map[string]string{
		"CHANGELOG.md":      "# Changes\n\n## 1.0\n\n[guide](docs/guide.md#again-1)\n",
		"deploy/relay.yaml": "kind: Server\n",
		"docs/code.go":      "package docs\n",
		"docs/guide.md": "# Guide\n\n## `--to` & Größe, 5.7.1?\n\n## Again\n\n## Again\n\nSteps:\n1. Run this.\n\n   ```\n   ls\n   ```\n2. Read on.\n\n" +
			"[changes](../CHANGELOG.md#10), [example](../deploy/relay.yaml), [folder](../deploy)\n",
	}))
	result.OK(t)
	harness.Has(t, harness.OneLine(harness.ReadFile(t, filepath.Join(site, "guide.html"))),
		`id="--to--größe-571"`, `id="again"`, `id="again-1"`, "<pre><code>ls </code></pre> </li> <li> <p>Read on.",
		`href="source/CHANGELOG.html#10"`, `href="source/deploy/relay.yaml.txt"`, "folder (<code>deploy</code> in the source code)", "The guide")
	harness.Has(t, harness.ReadFile(t, filepath.Join(site, "source/CHANGELOG.html")), `href="../guide.html#again-1"`)
	harness.Has(t, harness.ReadFile(t, filepath.Join(site, "source/deploy/relay.yaml.txt")), "kind: Server")
	if _, err := os.Stat(filepath.Join(site, "code.go")); err == nil {
		t.Error("the site has a file that no page links to")
	}
}

func TestSite(t *testing.T) {
	t.Parallel()
	site, result := build(t, harness.Root(t))
	result.OK(t)
	// Debian's themes link to files of other packages, which a web server elsewhere would lack.
	harness.Must(t, filepath.WalkDir(site, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSymlink {
			return fmt.Errorf("%s is a symbolic link", path)
		}
		return err
	}))
	server := httptest.NewServer(http.StripPrefix("/manual", http.FileServer(http.Dir(site))))
	defer server.Close()
	home := server.URL + "/manual/"
	tab := harness.Chromium(t).Tab(t)
	staysAtHome := func() {
		t.Helper()
		if foreign := requestsOutside(tab, home); len(foreign) > 0 {
			t.Errorf("the site loads %q", foreign)
		}
	}

	tab.Open(home)
	tab.See("The Postroad manual")
	// The search library would read the colon and the dash as operators.
	harness.Has(t, fmt.Sprint(search(tab, "grpcurl: -plaintext")), home+"reference/api.html")
	photograph(tab, "search")
	staysAtHome()
	tab.Open(home)
	harness.Has(t, fmt.Sprint(search(tab, "O365")), home+"microsoft-365.html")
	checkSearches(t, tab)
	for _, page := range []string{"reference/api.html", "source/", "reference/syntax.html"} {
		tab.Open(home + page)
		tab.Wait(`document.querySelector('.md-nav--primary a[href$="dkim.html"]')`)
		photograph(tab, strings.TrimSuffix(filepath.Base(page), ".html"))
		staysAtHome()
	}

	// A request to a second server must be noticed, or the checks above prove nothing.
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer other.Close()
	tab.Eval(fmt.Sprintf(`fetch(%q, {mode: "no-cors"}).then(answer => answer.text())`, other.URL), nil)
	harness.Shows(t, within, func() string { return fmt.Sprint(requestsOutside(tab, home)) }, other.URL)
}

// The shortest text would come first without the weights.
func TestGuidesComeFirst(t *testing.T) {
	t.Parallel()
	site, result := build(t, smallRepository(t, map[string]string{
		"docs/README.md":           "# Index\n\n## All\n\n- [Guide](guide.md)\n- [Fields](reference/fields.md)\n",
		"docs/guide.md":            "# Guide\n\nHello.\n\n## Steps\n\nPostgrey does greylisting for busy hosts.\n",
		"docs/reference/fields.md": "# Fields\n\nHello.\n\n## Field\n\nPostgrey does greylisting.\n",
		"docs/contributing/why.md": "# Why\n\nHello.\n\n## Reason\n\nGreylisting.\n",
	}))
	result.OK(t)
	server := httptest.NewServer(http.FileServer(http.Dir(site)))
	defer server.Close()
	tab := harness.Chromium(t).Tab(t)
	tab.Open(server.URL)
	found := strings.Join(search(tab, "greylisting"), " ")
	found = strings.NewReplacer(server.URL, "", "?h=greylisting", "").Replace(found)
	want := "/guide.html /guide.html#steps /reference/fields.html /reference/fields.html#field /contributing/why.html /contributing/why.html#reason"
	if found != want {
		t.Errorf("the search finds\n%s, want each page and then its section:\n%s", found, want)
	}
}

// search types a query into the search field of a fresh page, and returns the addresses of the results in their order.
func search(tab *harness.Tab, query string) (found []string) {
	const results = `[...document.querySelectorAll(".md-search-result__link")].map(a => a.href)`
	tab.Wait(`document.querySelector(".md-search-result__meta").textContent.includes("Type to start")`)
	tab.Fill(".md-search__input", query)
	tab.Eval(`document.activeElement.dispatchEvent(new KeyboardEvent("keyup"))`, nil)
	tab.Wait(results + ".length > 0")
	tab.Eval(results, &found)
	return found
}

// requestsOutside lists the addresses outside home that the page has requested, or that it names for a later request.
func requestsOutside(tab *harness.Tab, home string) (addresses []string) {
	tab.Eval(`[...performance.getEntriesByType("resource").map(request => request.name),
		...[...document.querySelectorAll("link[href], [src]")].map(element => element.href || element.src)]`, &addresses)
	return slices.DeleteFunc(addresses, func(address string) bool { return strings.HasPrefix(address, home) })
}

func photograph(tab *harness.Tab, name string) {
	if *screenshots == "" {
		return
	}
	for _, width := range []int{390, 1440} {
		tab.Resize(width, 900)
		tab.Wait(`document.getAnimations().length === 0`)
		tab.Screenshot(filepath.Join(*screenshots, fmt.Sprintf("%s-%d.png", name, width)))
	}
}
