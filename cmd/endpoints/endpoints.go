// Package endpoints is the file by which `postroad up` tells scripts and the CLI
// where its nodes are.
package endpoints

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/postroad/postroad/store/safefile"
)

// FileName is the file's name in the data folder. It exists only while all
// nodes have been ready at least once.
const FileName = "endpoints.json"

// `postroad up` writes these files beside [FileName], and [IsDemo] recognises its folder by them.
const (
	ProcessesName    = "processes"
	OrganizationName = "organization.yaml"
)

// File is the content.
type File struct {
	Organization string `json:"organization"`
	// PID of `postroad up` itself.
	PID   int    `json:"pid"`
	Etcd  Etcd   `json:"etcd"`
	Admin Files  `json:"admin"`
	Nodes []Node `json:"nodes"`
	// DrillSocket is where `postroad up` takes a [Drill].
	DrillSocket string `json:"drill_socket,omitempty"`
}

// Drill asks `postroad up` to kill a node that it started, delete its folder and start it again.
// It is sent as JSON; the answer is a JSON string, empty or why not. No path is in it: only who
// made the folder deletes it. One connection is served at a time.
type Drill struct {
	Node string `json:"node"`
	// PID is the node's process as it says itself.
	PID int `json:"pid"`
	// Destroy is false to ask whether it would be done.
	Destroy bool `json:"destroy"`
}

// Etcd is the embedded directory server, a process of its own.
type Etcd struct {
	PID     int    `json:"pid"`
	Address string `json:"address"`
}

// Files are the administrator's certificate, for gRPC over TCP.
type Files struct {
	CA   string `json:"ca"`
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// Node is one node process. Addresses are "host:port".
type Node struct {
	Name        string `json:"name"`
	Group       string `json:"group"`
	PID         int    `json:"pid"`
	SMTP        string `json:"smtp"`
	Gossip      string `json:"gossip"`
	Admin       string `json:"admin"`
	AdminSocket string `json:"admin_socket"`
	Metrics     string `json:"metrics"`
	Maildir     string `json:"maildir"`
	Config      string `json:"config"`
	Log         string `json:"log"`
	// Console is set for the node that serves the web console.
	Console string `json:"console,omitempty"`
}

// Node finds a node by name.
func (f *File) Node(name string) (Node, bool) {
	for _, n := range f.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// Read loads the file of a data folder.
func Read(data string) (*File, error) {
	path := filepath.Join(data, FileName)
	b, err := readRegular(path)
	if err != nil {
		return nil, err
	}
	var f File
	err = json.Unmarshal(b, &f)
	if err == nil && !slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.AdminSocket != "" }) {
		err = errors.New("it lists no node")
	}
	if err != nil {
		return nil, fmt.Errorf("%s is damaged or belongs to another program: %w", path, err)
	}
	return &f, nil
}

// readRegular refuses special files, because opening a named pipe would block.
func readRegular(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return safefile.ReadFile(path)
}

// IsDemo reports whether a folder has the file, and `postroad up` wrote it. Other programs use the same name.
// A damaged or unreadable file is recognised by the files beside it, or by the keys that it still has.
func IsDemo(data string) bool {
	exists := func(name string) bool {
		_, err := os.Lstat(filepath.Join(data, name))
		return err == nil
	}
	if exists(ProcessesName) && exists(OrganizationName) {
		return exists(FileName)
	}
	text, _ := readRegular(filepath.Join(data, FileName)) // an unreadable file shows no keys
	for _, key := range []string{`"organization"`, `"etcd"`, `"smtp"`, `"gossip"`, `"admin_socket"`} {
		if !bytes.Contains(text, []byte(key)) {
			return false
		}
	}
	return true
}

// Write replaces the file in one step: a script that waits for it never reads
// half of it.
func (f *File) Write(data string) error {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return safefile.Write(filepath.Join(data, FileName), append(b, '\n'), 0o644)
}

// Remove takes the file away; it is no error if there is none.
func Remove(data string) error {
	if err := os.Remove(filepath.Join(data, FileName)); err != nil && !os.IsNotExist(err) {
		return err
	}
	return nil
}
