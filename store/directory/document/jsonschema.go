package document

import (
	_ "embed"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// The schemas follow draft 7, which editors know best. They know field names in the spelling of the
// manual only, although the reader forgives letter case and snake_case.
const schemaDraft = "http://json-schema.org/draft-07/schema#"

// jsonSchema is a JSON Schema, or a part of one.
type jsonSchema = map[string]any

// nodeFields holds the explanations of node.yaml. `make reference` writes them from the comments
// of node.Config, which postroadctl does not link.
//
//go:embed node-fields.json
var nodeFields []byte

// NodeSchema returns the JSON Schema of node.yaml.
func NodeSchema() (map[string]any, error) {
	var fields []Explanation
	err := json.Unmarshal(nodeFields, &fields)
	s := blockSchema(fields, nil)
	s["$schema"] = schemaDraft
	s["title"] = "Postroad node.yaml"
	return s, err
}

// ObjectSchema returns the JSON Schema of one document that [DecodeYAML] reads: an object of any
// kind, a list of objects, or nothing.
func ObjectSchema() map[string]any {
	metadata := (*directoryv1.Metadata)(nil).ProtoReflect().Descriptor()
	s := blockSchema(schemaComments().fields("", metadata), metadata)
	kinds := Explanation{Text: "The kind of the object."}
	definitions := jsonSchema{}
	var specs []jsonSchema
	for _, kind := range explanations() {
		summary, _, _ := strings.Cut(kind.Text, ". ")
		kinds.Values = append(kinds.Values, Explanation{Name: kind.Name, Text: strings.TrimSuffix(summary, ".") + "."})
		spec := blockSchema(kind.Fields, directory.SpecField(kind.Name).Message())
		spec["description"] = kind.Text
		definitions[kind.Name] = spec
		then := jsonSchema{"properties": jsonSchema{"spec": jsonSchema{"$ref": "#/definitions/" + kind.Name}}}
		if spec["required"] != nil {
			then["required"] = []string{"spec"}
		}
		specs = append(specs, jsonSchema{
			"if": jsonSchema{"properties": jsonSchema{"kind": jsonSchema{"const": kind.Name}}, "required": []string{"kind"}}, "then": then,
		})
	}
	properties := s["properties"].(jsonSchema)
	properties["kind"] = jsonSchema{"enum": directory.Kinds(), "description": description(kinds)}
	properties["spec"] = jsonSchema{"description": "The settings of the object."}
	s["$schema"] = schemaDraft
	s["title"] = "Postroad configuration"
	s["definitions"] = definitions
	s["allOf"] = specs
	s["type"] = []string{"object", "array", "null"}
	s["required"] = []string{"kind", "name"}
	s["items"] = jsonSchema{"$ref": "#"}
	return s
}

// blockSchema describes a block of fields. message is nil in node.yaml.
func blockSchema(fields []Explanation, message protoreflect.MessageDescriptor) jsonSchema {
	properties, exclusions := jsonSchema{}, jsonSchema{}
	var required []string
	for i, f := range fields {
		var inner protoreflect.MessageDescriptor
		if message != nil {
			fd := message.Fields().Get(i)
			inner = fd.Message()
			if rivals := rivalsOf(fd); len(rivals) > 0 {
				exclusions[f.Name] = jsonSchema{"properties": rivals}
			}
		}
		properties[f.Name] = fieldSchema(f, inner)
		if f.Required && f.Path != "Account.password" { // an account that exists keeps its password
			required = append(required, f.Name)
		}
	}
	s := jsonSchema{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
	if len(required) > 0 {
		s["required"] = required
	}
	if len(exclusions) > 0 {
		s["dependencies"] = exclusions
	}
	return s
}

// rivalsOf forbids the fields that a field excludes, as a mailbox excludes a contact.
func rivalsOf(fd protoreflect.FieldDescriptor) jsonSchema {
	rivals := jsonSchema{}
	for i, of := 0, fd.ContainingOneof(); of != nil && i < of.Fields().Len(); i++ {
		if other := of.Fields().Get(i); other != fd {
			rivals[other.JSONName()] = false
		}
	}
	return rivals
}

// fieldSchema describes a field. Every field may be null, which leaves it out.
func fieldSchema(f Explanation, message protoreflect.MessageDescriptor) jsonSchema {
	s := valueSchema(f, message)
	s["description"] = description(f)
	return s
}

// valueSchema describes the value of a field by its written type.
func valueSchema(f Explanation, message protoreflect.MessageDescriptor) jsonSchema {
	text := func(pattern string, rule error, others ...string) jsonSchema {
		// yaml-language-server shows patternErrorMessage in place of the pattern.
		return jsonSchema{"type": append(others, "string", "null"), "pattern": pattern, "patternErrorMessage": "The value " + rule.Error() + "."}
	}
	list := func(entry jsonSchema) jsonSchema {
		return jsonSchema{"type": []string{"array", "null"}, "items": entry}
	}
	switch f.Type {
	case "word", "exact word":
		return wordSchema(f)
	case "list of texts":
		if len(f.Values) > 0 {
			return list(wordSchema(f))
		}
		return list(jsonSchema{"type": "string"})
	case "list of groups":
		return list(blockSchema(f.Fields, message))
	case "list of address spaces":
		s := blockSchema(schemaComments().fields(f.Path, message), message)
		s["type"] = []string{"string", "object"}
		return list(s)
	case "group":
		return blockSchema(f.Fields, message)
	case "size":
		return text(syntax.SizePattern(), syntax.ErrSize, "integer")
	case "time":
		return text(syntax.TimePattern(), syntax.ErrTime)
	case "number":
		return jsonSchema{"type": []string{"integer", "string", "null"}, "pattern": `^[-+]?[0-9]+$`, "patternErrorMessage": "The value must be a whole number."}
	case "true or false":
		return jsonSchema{"type": []string{"boolean", "null"}}
	case "text or off":
		return jsonSchema{"anyOf": []jsonSchema{{"type": []string{"string", "null"}}, {"const": false}}}
	}
	return jsonSchema{"type": []string{"string", "null"}}
}

// wordSchema describes a field with a fixed set of values. Editors offer the enum, and the pattern
// allows the other spellings that objects may have.
func wordSchema(f Explanation) jsonSchema {
	var values []any
	var words []string
	for _, v := range f.Values {
		values, words = append(values, v.Name), append(words, v.Name)
		if v.Name == "off" {
			values = append(values, false) // as YAML 1.1 reads that word
		}
	}
	s := jsonSchema{"enum": append(values, nil)}
	if f.Type == "exact word" { // in node.yaml
		return s
	}
	pattern := "^(" + strings.ReplaceAll(syntax.AnyCase(strings.Join(words, "|")), "-", "[-_]") + ")$"
	return jsonSchema{"anyOf": []jsonSchema{s, {
		"type": "string", "pattern": pattern, "patternErrorMessage": "The value must be one of " + strings.Join(words, ", ") + ".",
	}}}
}

// description is the text that an editor shows for a field.
func description(f Explanation) string {
	text := f.Text
	for _, v := range f.Values {
		if v.Text != "" {
			text += "\n" + v.Name + ": " + strings.Join(strings.Fields(v.Text), " ")
		}
	}
	for _, fact := range [][2]string{{"Default", f.Default}, {"Range", f.Range}, {"Example", f.Example}} {
		if fact[1] != "" {
			text += "\n" + fact[0] + ": " + fact[1]
		}
	}
	return text
}
