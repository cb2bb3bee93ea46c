package issuer

import (
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/safefile"
)

// Place says where a host keeps its certificates. Member is empty on a host without an etcd member.
type Place struct {
	Node, Member trust.Files
	// NodeData and MemberData are the data folders of the node and of the member.
	NodeData, MemberData string
}

// keyIn returns the key in a file, and makes one if the file does not exist. So an interrupted
// setup goes on with the key that it began with.
func keyIn(path string) (*ecdsa.PrivateKey, error) {
	key, err := readKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = trust.NewKey(); err != nil {
		return nil, err
	}
	text, err := trust.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	return key, write(path, text, 0o600)
}

func readKey(path string) (*ecdsa.PrivateKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key, err := trust.ParseKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; remove the file, so that a new key is made", path, err)
	}
	return key, nil
}

func write(path string, content []byte, mode fs.FileMode) error {
	if err := safefile.MakeFolder(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return safefile.Write(path, content, mode)
}

// install writes a holder's first chain and its copy of the record. The CA file and the key must
// be in place.
func install(f trust.Files, data string, chain []byte, record trust.Record) error {
	if err := write(f.Cert, chain, 0o644); err != nil {
		return err
	}
	id, err := trust.Open(f, trust.Folder(data))
	if err != nil {
		return err
	}
	_, err = id.Learn(record)
	return err
}
