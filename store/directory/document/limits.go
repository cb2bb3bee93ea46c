package document

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// These limits keep the memory for a text in proportion to its length.
const (
	// maxDepth is how deep lists and blocks may be nested. The schemas need less than ten levels.
	maxDepth = 32
	// The aliases of a file may stand for freeAliases octets, and aliasFactor times its own length on top.
	freeAliases = 1 << 20
	aliasFactor = 10
	// valueCost is what each value counts beside its text, so that empty values are not free.
	valueCost = 4

	maxErrors     = 1000
	maxQuotedName = 300 // characters of the object's name, which each error repeats
)

var (
	errTooDeep = fmt.Errorf("is nested more than %d levels deep; check its brackets and its indentation", maxDepth)
	errAliases = fmt.Errorf("has aliases (*name) that stand for more than %d MiB plus %d times its own size; write the values out",
		freeAliases>>20, aliasFactor)
)

func isExcess(err error) bool { return errors.Is(err, errTooDeep) || errors.Is(err, errAliases) }

// CheckYAML refuses a text whose aliases would take too much memory, for readers of other YAML files.
// The error lacks its subject.
func CheckYAML(text []byte) error {
	if err := new(aliasBudget).check(text); err != nil {
		return yamlError(err, text)
	}
	return nil
}

// aliasBudget counts what the aliases of one file stand for.
type aliasBudget struct{ written, repeated int }

var anchor = lazyregexp.New(`(^|[\s\x{85}\x{2028}\x{2029}\x{feff}\[{,:?])&[\w-]`)

// check measures the aliases of a text before they are expanded. The decoder's own guard counts
// values and not their length, and starts anew with each document. Only version 3 of the library
// shows aliases as they are written.
func (b *aliasBudget) check(text []byte) error {
	b.written += len(text)
	if bytes.IndexByte(text, '*') < 0 || !anchor().Match(text) {
		return nil
	}
	for dec := yamlv3.NewDecoder(bytes.NewReader(text)); ; {
		var root yamlv3.Node
		err := dec.Decode(&root)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = b.spend(&root, 0, false)
		}
		if err != nil {
			return err
		}
	}
}

// spend walks a value as the decoder would. repeated says that an alias has led to it.
func (b *aliasBudget) spend(n *yamlv3.Node, depth int, repeated bool) error {
	if n.Kind == yamlv3.AliasNode {
		n = n.Alias
		repeated = true
	}
	if repeated {
		b.repeated += valueCost + len(n.Value)
	}
	switch {
	case b.repeated > freeAliases+aliasFactor*b.written:
		return errAliases
	case depth > maxDepth+1: // the document itself is a level; an alias that contains itself ends here too
		return errTooDeep
	}
	for _, child := range n.Content {
		if err := b.spend(child, depth+1, repeated); err != nil {
			return err
		}
	}
	return nil
}
