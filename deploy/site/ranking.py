"""Makes the search prefer the guides to the long pages of the reference."""

import json
from pathlib import Path

# The weight of a page by the start of its address. All other pages have the weight 1.
WEIGHTS = {"reference/": 0.5, "contributing/": 0.2, "source/": 0.2}


def on_post_build(config):
    site = Path(config.site_dir)
    path = site / "search/search_index.json"
    index = json.loads(path.read_text(encoding="utf-8"))
    entries = index["docs"]
    for entry, following in zip(entries, entries[1:]):
        # The entry of a page repeats all its sections, and would outrank the section that has the answer.
        # It keeps only the introduction, which is the first section.
        if following["location"].startswith(entry["location"] + "#"):
            entry["text"] = following["text"]
    for entry in entries:
        entry["text"] = entry["text"].replace("¶", "").strip()
        entry["boost"] = next((weight for start, weight in WEIGHTS.items() if entry["location"].startswith(start)), 1)
    path.write_text(json.dumps(index, separators=(",", ":")), encoding="utf-8")

    # Debian's version of the theme has no setting for weights or synonyms, so our scripts join its search worker.
    (worker,) = site.glob("assets/javascripts/workers/search.*.min.js")
    scripts = [Path(__file__).with_name(name) for name in ("ranking.js", "synonyms.js")]
    worker.write_bytes(b"".join(script.read_bytes() for script in [*scripts, worker]))
