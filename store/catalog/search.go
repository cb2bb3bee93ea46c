package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Page returns one page of the objects of a kind, or with "" of all kinds, without their secrets.
// It also counts all objects of each kind. It decodes only the objects that are likely to match, so
// that it stays fast with many recipients.
func (c *Catalog) Page(kind string, page *directoryv1.Page) (objs []*directoryv1.Object, totals map[string]int32, err error) {
	lower, _ := keyRange(configPrefix)
	_, upper := keyRange(recipientPrefix)
	it, err := c.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return nil, nil, fmt.Errorf("catalog: %w", err)
	}
	totals = map[string]int32{}
	s := newSearch(page.GetSearch())
	skip := page.GetOffset()
	for ok := it.First(); ok; {
		its := directory.KindRecipient
		if rest, found := bytes.CutPrefix(it.Key(), []byte(configPrefix)); found {
			its, _, _ = strings.Cut(string(rest), "/")
		} else if !bytes.HasPrefix(it.Key(), []byte(recipientPrefix)) {
			ok = it.SeekGE([]byte(recipientPrefix))
			continue
		}
		totals[its]++
		switch {
		case kind != "" && kind != its, len(objs) >= int(page.GetLimit()):
		case len(s.words) == 0 && skip > 0:
			skip--
		case s.mayMatch(it.Value()):
			o := new(directoryv1.Object)
			if err := directory.Unmarshal(it.Value(), o); err != nil {
				return nil, nil, errors.Join(fmt.Errorf("catalog: object at %q: %w", it.Key(), err), it.Close())
			}
			directory.HideSecrets(o) // otherwise a search could guess a secret letter by letter
			if s.matches(o) {
				if skip--; skip < 0 {
					objs = append(objs, o)
				}
			}
		}
		ok = it.Next()
	}
	if err := it.Close(); err != nil {
		return nil, nil, fmt.Errorf("catalog: %w", err)
	}
	return objs, totals, nil
}

// search finds the objects that contain some words.
type search struct {
	words  [][]byte // in lower case
	ascii  bool     // the words have only ASCII characters
	folded []byte   // a buffer for mayMatch
}

func newSearch(text string) *search {
	return &search{words: bytes.Fields(bytes.ToLower([]byte(text))), ascii: utf8.RuneCountInString(text) == len(text)}
}

func (s *search) isIn(lower []byte) bool {
	return !slices.ContainsFunc(s.words, func(word []byte) bool { return !bytes.Contains(lower, word) })
}

// mayMatch rules out most objects by their encoded form, which contains their texts unchanged.
func (s *search) mayMatch(encoded []byte) bool {
	if !s.ascii {
		return s.isIn(bytes.ToLower(encoded))
	}
	// This is several times faster than ToLower, which must decode the bytes that are not ASCII.
	s.folded = append(s.folded[:0], encoded...)
	for i, b := range s.folded {
		if 'A' <= b && b <= 'Z' {
			s.folded[i] += 'a' - 'A'
		}
	}
	return s.isIn(s.folded)
}

// matches looks at the name, the kind and the settings. It leaves out the GUID, in which short words
// would occur by chance.
func (s *search) matches(o *directoryv1.Object) bool {
	texts := []string{o.GetMetadata().GetKind(), o.GetMetadata().GetName()}
	_ = protorange.Range((&directoryv1.Object{Spec: o.GetSpec()}).ProtoReflect(), func(v protopath.Values) error {
		if text, ok := v.Index(-1).Value.Interface().(string); ok {
			texts = append(texts, text)
		}
		return nil
	})
	return s.isIn(bytes.ToLower([]byte(strings.Join(texts, " "))))
}
