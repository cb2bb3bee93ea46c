package document

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
)

var (
	// dottedThousands is a number that is a thousand times as large in much of Europe.
	dottedThousands = lazyregexp.New(`^[-+]?[1-9][0-9]{0,2}\.[0-9]{3}$`)
	// leadingZero is a number that YAML 1.1 takes for octal.
	leadingZero = lazyregexp.New(`^0[0-9]+$`)
)

func intValue(v any, low, high int64) (int64, error) {
	n, ok := v.(json.Number)
	if s, isText := v.(string); isText { // from a table, or from the JSON of protocol buffers
		_, err := strconv.ParseInt(s, 10, 64)
		n = json.Number(s)
		ok = err == nil
	}
	if err := ambiguousNumber(n.String()); err != nil {
		return 0, err
	}
	i, err := strconv.ParseInt(n.String(), 10, 64)
	if f, _ := n.Float64(); err != nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
		i = int64(f) // languages without whole numbers write 1.0 and 1e3
		err = nil
	}
	switch {
	case !ok && strings.ContainsAny(n.String(), ".,' "):
		return 0, fmt.Errorf("must be a whole number from %d to %d, written without separators", low, high)
	case !ok || err != nil || i < low || i > high:
		return 0, fmt.Errorf("must be a whole number from %d to %d", low, high)
	}
	return i, nil
}

func ambiguousNumber(text string) error {
	if !dottedThousands().MatchString(text) {
		return nil
	}
	decimal := strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	return fmt.Errorf("%s may mean %s or %s, because a dot also separates thousands; write it without the dot",
		text, strings.Replace(text, ".", "", 1), decimal)
}

// ambiguousTime passes the form in which [EncodeYAML] writes a time, such as 1.234s.
func ambiguousTime(text string, d time.Duration) error {
	if text == syntax.FormatTime(d) {
		return nil
	}
	for number := range strings.FieldsFuncSeq(text, isOutsideNumbers) {
		if err := ambiguousNumber(number); err != nil {
			return fmt.Errorf("%w, in a smaller unit if necessary", err)
		}
	}
	return nil
}

func isOutsideNumbers(r rune) bool { return r != '.' && (r < '0' || r > '9') }

// losesDigits reports whether the YAML library would hide how a number is written: it gives 2 for 2.000, and 8 for 010.
func losesDigits(number string) bool {
	return dottedThousands().MatchString(number) || leadingZero().MatchString(number)
}

// mayLoseDigits spares most documents a second parser.
func mayLoseDigits(text []byte) bool {
	for word := range bytes.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n,:[]{}", r) }) {
		if word[0] <= '9' && losesDigits(string(word)) {
			return true
		}
	}
	return false
}

// withDigits gives such numbers their written form back. n is the same value as v, from version 3 of the library.
func withDigits(v any, n *yamlv3.Node) any {
	switch v := v.(type) {
	case map[string]any:
		nodes := make(map[string]*yamlv3.Node, len(v))
		addFields(nodes, n)
		for key, node := range nodes {
			if v[key] != nil {
				v[key] = withDigits(v[key], node)
			}
		}
	case []any:
		var nodes []yamlv3.Node
		_ = n.Decode(&nodes)
		for i := range min(len(v), len(nodes)) {
			v[i] = withDigits(v[i], &nodes[i])
		}
	case json.Number:
		var text string
		if n.Decode(&text) == nil && losesDigits(text) {
			return json.Number(text)
		}
	}
	return v
}

// addFields adds the values of a mapping, and then those that it merges, unless their key is taken. The library's own decoder
// compares each key with all others. Version 2 has reported the mistakes, and [aliasBudget] any alias that contains itself.
func addFields(nodes map[string]*yamlv3.Node, n *yamlv3.Node) {
	var merged []*yamlv3.Node
	switch n.Kind {
	case yamlv3.AliasNode:
		merged = append(merged, n.Alias)
	case yamlv3.SequenceNode:
		merged = n.Content
	case yamlv3.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			key := cmp.Or(pair[0].Alias, pair[0])
			if key.Tag == "!!merge" {
				merged = append(merged, pair[1])
			} else if nodes[key.Value] == nil {
				nodes[key.Value] = pair[1]
			}
		}
	}
	for _, m := range merged {
		addFields(nodes, m)
	}
}
