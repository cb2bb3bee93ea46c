//go:build integration

package manual

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// startSearch starts the site's search worker as the theme does. The worker answers each message once, so a test that
// asks it directly cannot mistake the results of one query for those of the next.
const startSearch = `{
	const config = JSON.parse(document.getElementById("__config").textContent);
	const worker = new Worker(config.search);
	window.ask = message => new Promise(resolve => {
		worker.onmessage = answer => resolve(answer.data.data);
		worker.postMessage(message);
	});
	const options = {pipeline: config.translations["search.config.pipeline"].split(", ")};
	fetch("search/search_index.json").then(answer => answer.json())
		.then(index => ask({type: 0, data: {...index, options}})).then(() => window.indexed = true);
	null;
}`

// checkSearches wants a right page among the first three for each query of testdata/searches.txt.
// The tab must show the site's home page.
func checkSearches(t *testing.T, tab *harness.Tab) {
	tab.Eval(startSearch, nil)
	harness.Shows(t, 5*within, func() (indexed string) {
		tab.Eval(`String(window.indexed)`, &indexed)
		return indexed
	}, "true")
	for line := range strings.Lines(harness.ReadFile(t, "testdata/searches.txt")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		queries, pages, _ := strings.Cut(line, " -> ")
		right := strings.Fields(pages)
		for query := range strings.SplitSeq(queries, ", ") {
			var found []string
			tab.Eval(fmt.Sprintf(`ask({type: 2, data: %q}).then(({items}) => items.slice(0, 3).map(([hit]) => hit.location.split(".html")[0]))`, query), &found)
			if !slices.ContainsFunc(found, func(page string) bool { return slices.Contains(right, page) }) {
				t.Errorf("%q finds %q first, want one of %q; put the word into a heading, or into deploy/site/synonyms.js", query, found, right)
			}
		}
	}
}
