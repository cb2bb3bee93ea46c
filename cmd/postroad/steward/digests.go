package steward

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/store/directory"
)

// fieldDigests tell which fields the values have changed, without storing any value. The sorted list has
// a digest of the path of each object, block and field, and a digest of each field's value.
type fieldDigests []string

// secretRounds makes a password as slow to guess from its digest as from SCRAM keys.
const secretRounds = 4096

func digestsOf(objs []*directory.Object) (all fieldDigests) {
	for _, o := range objs {
		all.add(directory.KeyOf(o).String(), specMessage(o))
	}
	slices.Sort(all)
	return all
}

func (d *fieldDigests) add(path string, block protoreflect.Message) {
	*d = append(*d, pathDigest(path))
	for fd, value := range block.Range {
		field := directory.FieldPath(path, fd.JSONName())
		if isSingleBlock(fd) {
			d.add(field, value.Message())
		} else {
			*d = append(*d, pathDigest(field), valueDigest(field, block, fd))
		}
	}
}

func (d fieldDigests) has(digest string) bool {
	_, found := slices.BinarySearch(d, digest)
	return found
}

// changed reports whether a field differs from the recorded one. Of a block, only the presence counts.
func (d fieldDigests) changed(path string, block protoreflect.Message, fd protoreflect.FieldDescriptor) bool {
	if !block.Has(fd) || isSingleBlock(fd) {
		return d.has(pathDigest(path)) != block.Has(fd)
	}
	return !d.has(valueDigest(path, block, fd))
}

func pathDigest(path string) string { return saltedDigest(path, nil, 1) }

func valueDigest(path string, block protoreflect.Message, fd protoreflect.FieldDescriptor) string {
	alone := block.New()
	alone.Set(fd, block.Get(fd))
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(alone.Interface()) // it has come from YAML
	if isSecretField(fd) {
		return saltedDigest(path, encoded, secretRounds)
	}
	return saltedDigest(path, encoded, 1)
}

func saltedDigest(path string, value []byte, rounds int) string {
	salt := sha256.Sum256([]byte(path))
	sum, _ := pbkdf2.Key(sha256.New, string(value), salt[:], rounds, sha256.Size) // the lengths are valid
	return base64.RawStdEncoding.EncodeToString(sum[:6])
}

func isSecretField(fd protoreflect.FieldDescriptor) bool {
	return slices.Contains([]string{"password", "privateKey", "secrets"}, fd.JSONName())
}

func isSingleBlock(fd protoreflect.FieldDescriptor) bool {
	return directory.IsBlock(fd) && !fd.IsList()
}

func specMessage(o *directory.Object) protoreflect.Message {
	return o.ProtoReflect().Get(directory.SpecField(directory.KindOf(o))).Message()
}
