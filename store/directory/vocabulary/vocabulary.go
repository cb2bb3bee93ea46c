// Package vocabulary says which settings a version of Postroad knows, and which settings of an object it lacks.
// A vocabulary is derived from the schema and the filter language.
package vocabulary

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/filter"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// term is one thing that a version can know: a number in a message or an enum, or a field of the filter language.
// The kinds are the numbers in the message Object. Nodes exchange terms, so their spelling never changes.
type term struct{ scope, word string }

func numbered(scope protoreflect.Descriptor, number int32) term {
	name := strings.TrimPrefix(string(scope.FullName()), string(scope.ParentFile().Package())+".")
	return term{name, strconv.Itoa(int(number))}
}

func filterField(subject filter.Subject, name string) term {
	return term{"filter." + subject.String(), name}
}

// socketRedirect is the one form of a value that has a term. The previous release warns of a node that does not report it.
func socketRedirect() term { return term{"MailRule.to", "socket"} }

// Vocabulary is the set of terms that one version knows.
type Vocabulary struct{ terms map[term]bool }

// Own returns the vocabulary of this program.
func Own() Vocabulary {
	v := Vocabulary{map[term]bool{}}
	v.addFields((*directory.Object)(nil).ProtoReflect().Descriptor().Fields())
	for _, subject := range filterSubjects() {
		for _, field := range filter.Fields(subject) {
			v.terms[filterField(subject, field.String())] = true
		}
	}
	v.terms[socketRedirect()] = true
	return v
}

func (v Vocabulary) addFields(fields protoreflect.FieldDescriptors) {
	for i := range fields.Len() {
		field := fields.Get(i)
		t := numbered(field.ContainingMessage(), int32(field.Number()))
		if v.terms[t] {
			continue
		}
		v.terms[t] = true
		if message := field.Message(); message != nil {
			v.addFields(message.Fields())
		}
		if enum := field.Enum(); enum != nil {
			for j := range enum.Values().Len() {
				v.terms[numbered(enum, int32(enum.Values().Get(j).Number()))] = true
			}
		}
	}
}

// Lines returns the vocabulary with one line for each scope, such as "SecondCopy 1 2 3".
func (v Vocabulary) Lines() (lines []string) {
	words := map[string][]string{}
	for t := range v.terms {
		words[t.scope] = append(words[t.scope], t.word)
	}
	for _, scope := range slices.Sorted(maps.Keys(words)) {
		slices.Sort(words[scope])
		lines = append(lines, scope+" "+strings.Join(words[scope], " "))
	}
	return lines
}

// Size returns the number of terms. No version forgets a term, so an older version has a smaller vocabulary.
func (v Vocabulary) Size() int { return len(v.terms) }

// Covers reports whether the vocabulary has all terms of another.
func (v Vocabulary) Covers(other Vocabulary) bool {
	for t := range other.terms {
		if !v.terms[t] {
			return false
		}
	}
	return true
}

// Parse is the inverse of [Vocabulary.Lines].
func Parse(lines []string) Vocabulary {
	v := Vocabulary{map[term]bool{}}
	for _, line := range lines {
		scope, words, _ := strings.Cut(line, " ")
		for word := range strings.FieldsSeq(words) {
			v.terms[term{scope, word}] = true
		}
	}
	return v
}

// sincePrevious has the terms that the previous release lacks, in the form of [Vocabulary.Lines].
// previous.TestMixed compares the result with that release, and names the lines that belong here.
var sincePrevious = []string{"MailRule 16 17", "MailRuleAction 8", "RoutingGroup 70 71", "Security 2"}

// Previous returns the vocabulary of the previous release, which is the oldest version that can run beside this one.
func Previous() Vocabulary {
	v := Own()
	for t := range Parse(sincePrevious).terms {
		delete(v.terms, t)
	}
	return v
}

// Of returns the vocabulary of a node, given its answer to a request for it. A node that has not answered may run the previous release.
func Of(node *nodev1.StatusResponse) Vocabulary {
	if node.GetVocabulary() == nil {
		return Previous()
	}
	return Parse(node.GetVocabulary().GetLines())
}
