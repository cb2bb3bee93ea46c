package postfix

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

// An archive is a compressed tar file. It has the facts of the host, and each file below its original path.
const (
	hostFile       = "host.json"
	filesFolder    = "files"
	maxArchiveSize = 1 << 30
)

// host is what the files of Postfix do not tell about the host that it runs on.
type host struct {
	Version         string `json:"version"`
	ConfigDirectory string `json:"config_directory"`
	// Values are those of the parameters that Postfix takes from the host unless main.cf sets them.
	Values map[string]string `json:"values"`
	// Addresses has the addresses of each host name in inet_interfaces and proxy_interfaces, and under "all" those of all interfaces.
	Addresses map[string][]netip.Addr `json:"addresses"`
	Users     []user                  `json:"users"`
	// Tables has the entries of tables, by "type:name", as the text of a hash table. They replace the table's file.
	Tables map[string]string `json:"tables,omitempty"`
	// Owners has the ID of the user who owns each table of aliases, by "type:name".
	Owners map[string]int `json:"owners,omitempty"`
	// PAM has the values of smtpd_sasl_path for which saslauthd checks the passwords of the host's users.
	PAM []string `json:"pam,omitempty"`
	// Logins has the passwords of a sasldb by USER@REALM, for each value of smtpd_sasl_path.
	Logins   map[string]map[string]string `json:"logins,omitempty"`
	Defaults map[string]string            `json:"defaults"`
}

type user struct {
	Name  string `json:"name"`
	UID   int    `json:"uid"`
	Home  string `json:"home"`
	Shell string `json:"shell"`
	// Forwards are the names of the .forward files in the home folder, also of those that could not be read.
	Forwards []string `json:"forwards,omitempty"`
}

// Archive is the configuration of a Postfix host. It contains passwords.
type Archive struct {
	host  host
	files map[string][]byte // by absolute path
	// Warnings name the files that exist but could not be read.
	Warnings []string
	// ClosedHomes could not be searched for .forward files, as happens to root on NFS.
	ClosedHomes []string
}

// Paths lists the files in the archive.
func (a *Archive) Paths() []string { return slices.Sorted(maps.Keys(a.files)) }

// Bytes is the archive as a file.
func (a *Archive) Bytes() ([]byte, error) {
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	w := tar.NewWriter(zipped)
	facts, err := json.MarshalIndent(a.host, "", "  ")
	add := func(name string, content []byte) {
		if err == nil {
			err = w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Now().Truncate(time.Second)})
		}
		if err == nil {
			_, err = w.Write(content)
		}
	}
	add(hostFile, facts)
	for _, name := range a.Paths() {
		add(filesFolder+name, a.files[name])
	}
	err = errors.Join(err, w.Close(), zipped.Close())
	return out.Bytes(), err
}

func isArchive(file []byte) bool { return bytes.HasPrefix(file, []byte{0x1f, 0x8b}) }

// parseArchive unpacks into memory only, so the names in an archive never reach the file system.
func parseArchive(file []byte) (*Archive, error) {
	zipped, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	a := &Archive{files: map[string][]byte{}}
	facts := []byte(nil)
	limited := &io.LimitedReader{R: zipped, N: maxArchiveSize}
	for r := tar.NewReader(limited); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if limited.N -= h.Size / 2; h.Size > maxFileSize || limited.N <= 0 { // a sparse file is larger than its bytes
			return nil, fmt.Errorf("it has a file above %d MiB, or too much in all", maxFileSize>>20)
		}
		content, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		if name := path.Clean(h.Name); name == hostFile {
			facts = content
		} else if rest, ok := strings.CutPrefix(name, filesFolder+"/"); ok && h.Typeflag == tar.TypeReg {
			a.files["/"+rest] = content
		}
	}
	if _, err := io.Copy(io.Discard, limited); err != nil { // the checksum is at the end
		return nil, err
	}
	if facts == nil {
		return nil, errors.New("it has no " + hostFile)
	}
	return a, json.Unmarshal(facts, &a.host)
}

func (a *Archive) read(name string) ([]byte, error) {
	if file, ok := a.files[name]; ok {
		return file, nil
	}
	return nil, fs.ErrNotExist
}
