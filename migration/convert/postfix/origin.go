package postfix

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// maxFileSize is the size of the largest file that is read. A table of that size has a million entries.
const maxFileSize = 64 << 20

// readSource reads an archive, an unpacked archive, a folder with main.cf, or a file with the output of postconf.
func readSource(name string) (*source, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	folder := name
	file := filepath.Join(name, "main.cf")
	if !info.IsDir() {
		folder = filepath.Dir(name)
		file = name
	} else if facts, err := readFile(filepath.Join(name, hostFile)); err == nil {
		var h host
		if err := json.Unmarshal(facts, &h); err != nil {
			return nil, fmt.Errorf("%s: %w; unpack the archive again", filepath.Join(name, hostFile), err)
		}
		return collectedSource(h, func(file string) ([]byte, error) { return readFile(filepath.Join(name, filesFolder, file)) })
	}
	main, err := readFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s has no main.cf; name an archive of `postroadctl convert collect-postfix`, or a folder such as /etc/postfix", name)
	case err != nil:
		return nil, err
	case isArchive(main):
		a, err := parseArchive(main)
		if err != nil {
			return nil, fmt.Errorf("%s is no whole archive of `postroadctl convert collect-postfix`: %w; collect and copy it again", name, err)
		}
		return collectedSource(a.host, a.read)
	}
	s := &source{folder: folder, main: map[string]*setting{}}
	return s, s.load(file, main, filepath.Join(folder, "master.cf"), readFile)
}

func collectedSource(h host, read func(string) ([]byte, error)) (*source, error) {
	s := &source{collected: true, host: h, read: read, main: map[string]*setting{}}
	file := path.Join("/", h.ConfigDirectory, "main.cf")
	main, err := read(file)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", file, err)
	}
	return s, s.load(file, main, path.Join("/", h.ConfigDirectory, "master.cf"), read)
}

// load parses main.cf, and master.cf unless the services were among its lines.
func (s *source) load(name string, main []byte, masterName string, read func(string) ([]byte, error)) error {
	if err := s.parse(main); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(s.main) == 0 && !s.collected {
		return fmt.Errorf("%s sets no parameter; name Postfix's main.cf, or a file with the output of postconf", name)
	}
	if len(s.services) > 0 {
		return nil
	}
	master, err := read(masterName)
	if err == nil {
		err = s.parse(master)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", masterName, err)
	}
	return nil
}

// open reads the file that has the given path on the Postfix host, and never another file of the same name.
func (c *converter) open(name string) ([]byte, error) {
	s := c.source
	name = path.Clean("/" + name)
	if s.collected {
		file, err := s.read(name)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("the archive has no file %s", name)
		}
		return file, err
	}
	configDirectory := path.Clean("/" + c.main.get("config_directory"))
	places := []string{filepath.Join(s.folder, name)}
	folder, _ := filepath.Abs(s.folder)
	if inner, ok := strings.CutPrefix(name, configDirectory+"/"); ok {
		places = []string{filepath.Join(s.folder, inner)}
	} else if root, ok := strings.CutSuffix(folder, configDirectory); ok { // the folder has its original path, below any root
		places = []string{filepath.Join(cmp.Or(root, "/"), name)}
	}
	standIn := filepath.Join(s.folder, path.Base(name))
	if (name == "/etc/aliases" || name == "/etc/mailname") && !c.names(path.Join(configDirectory, path.Base(name))) {
		places = append(places, standIn)
	}
	for i, place := range places {
		if info, err := os.Stat(place); err == nil && !info.IsDir() || errors.Is(err, fs.ErrPermission) {
			if i > 0 {
				c.Converted(name, "read from the folder's file "+path.Base(name)+", which must be a copy of it")
			}
			return readFile(place)
		}
	}
	return nil, fmt.Errorf("the folder has no copy of %s", name)
}

// names says whether a setting names a file.
func (c *converter) names(file string) bool {
	return slices.ContainsFunc(c.source.settings, func(s *setting) bool {
		value, _ := (&expansion{lookup: view{c, s.service}.peek}).expand(s.value)
		return s.name != "alias_database" && slices.ContainsFunc(list(value), func(word string) bool { return strings.HasSuffix(word, file) })
	})
}

// missingFile is the cure for a file that cannot be read.
func (s *source) missingFile() string {
	if s.collected {
		return "Make sure that Postfix's host has the file, and collect the configuration again as root."
	}
	return "Run `postroadctl convert collect-postfix` on Postfix's host, and convert its archive."
}

func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(file) > maxFileSize {
		return nil, fmt.Errorf("%s is larger than %d MiB, which is the limit for one file", name, maxFileSize>>20)
	}
	return file, err
}
