// This code stands before the theme's search worker, and so sees each message first.

// The first message brings the pages. lunr, the search library, then gets the weight of each.
addEventListener("message", () => {
  const builder = lunr.Builder.prototype;
  const { add, field } = builder;
  builder.add = function (entry) {
    add.call(this, entry, { boost: entry.boost });
  };
  // The theme counts a heading 1000 times. One common word in a heading would then beat a text that has all words.
  builder.field = function (name) {
    field.call(this, name, { boost: name === "title" ? 3 : 1 });
  };
  const { search } = lunr.Index.prototype;
  lunr.Index.prototype.search = function (query) {
    // The theme has no stemming, so a word that looks like a plural is also sought without its s or es.
    const singulars = [...query.matchAll(/\b([a-z]{3,}?)(e?)s\b/gi)].flatMap(([, stem, e]) => e ? [stem, stem + e] : [stem]);
    const results = search.call(this, [...singulars, query].join(" "));
    // The theme shows a section under the title of its page only if the page is among the results too.
    const pages = new Map(results.map(result => [result.ref.split("#")[0], result]));
    results.forEach(result => pages.delete(result.ref));
    return results.concat([...pages].map(([ref, section]) => ({ ...section, ref, score: 0 })));
  };
}, { once: true });

// People paste error messages and flags. lunr would read their colons and dashes as operators, and find nothing.
addEventListener("message", ({ data: message }) => {
  if (typeof message.data === "string") {
    message.data = message.data.replace(/[:^~?,()]|(^|\s)-+/g, " ").trim();
  }
});

