package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"
)

// An image is what a Dockerfile has built.
type image struct {
	files  tree
	config config
}

// A tree has files by their paths, without a first slash. The path of a folder ends in a slash.
type tree map[string]file

type file struct {
	content  []byte
	mode     int64
	uid, gid int
}

// config has the fields of the OCI image specification, and Docker's health check.
type config struct {
	User         string              `json:",omitempty"`
	ExposedPorts map[string]struct{} `json:",omitempty"`
	Env          []string
	Entrypoint   []string     `json:",omitempty"`
	Cmd          []string     `json:",omitempty"`
	Healthcheck  *healthcheck `json:",omitempty"`
	StopSignal   string       `json:",omitempty"`
}

type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration `json:",omitempty"`
}

// defaultPath is what Docker gives an image from scratch.
const defaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

var errUnknown = errors.New("deploy/package/image does not know this form; teach it, so that both images stay the same")

// follow carries out a Dockerfile. It knows only the forms that ours uses, and refuses all others.
func follow(dockerfile string, folder fs.FS) (*image, error) {
	img := &image{files: tree{}, config: config{Env: []string{defaultPath}, ExposedPorts: map[string]struct{}{}}}
	for i, line := range strings.Split(dockerfile, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line == "FROM scratch" {
			continue
		}
		if err := img.do(line, folder); err != nil {
			return nil, fmt.Errorf("line %d: %s: %w", i+1, line, err)
		}
	}
	return img, nil
}

func (img *image) do(line string, folder fs.FS) error {
	instruction, rest, _ := strings.Cut(line, " ")
	words := strings.Fields(rest)
	if len(words) == 0 || strings.ContainsAny(rest, `$\'`) {
		return errUnknown
	}
	c := &img.config
	switch instruction {
	case "COPY":
		return img.copy(words, folder)
	case "ENV":
		return c.addEnv(words)
	case "EXPOSE":
		for _, port := range words {
			if !strings.Contains(port, "/") {
				port += "/tcp"
			}
			c.ExposedPorts[port] = struct{}{}
		}
	case "USER":
		c.User = rest
	case "STOPSIGNAL":
		c.StopSignal = rest
	case "ENTRYPOINT":
		return json.Unmarshal([]byte(rest), &c.Entrypoint)
	case "CMD":
		return json.Unmarshal([]byte(rest), &c.Cmd)
	case "HEALTHCHECK":
		return c.setHealthcheck(rest)
	default:
		return errUnknown
	}
	return nil
}

func (c *config) addEnv(words []string) error {
	for _, word := range words {
		if !strings.Contains(word, "=") || strings.Contains(word, `"`) {
			return errUnknown
		}
	}
	c.Env = append(c.Env, words...)
	return nil
}

func (c *config) setHealthcheck(text string) error {
	options, command, _ := strings.Cut(text, "CMD ")
	var test []string
	if err := json.Unmarshal([]byte(command), &test); err != nil {
		return err
	}
	h := &healthcheck{Test: append([]string{"CMD"}, test...)}
	times := map[string]*time.Duration{"--interval": &h.Interval, "--timeout": &h.Timeout, "--start-period": &h.StartPeriod}
	for option := range strings.FieldsSeq(options) {
		name, value, _ := strings.Cut(option, "=")
		d, err := time.ParseDuration(value)
		if err != nil || times[name] == nil {
			return errUnknown
		}
		*times[name] = d
	}
	c.Healthcheck = h
	return nil
}

// copy takes files and empty folders.
func (img *image) copy(words []string, folder fs.FS) error {
	var f file
	if _, err := fmt.Sscanf(words[0], "--chown=%d:%d", &f.uid, &f.gid); err == nil {
		words = words[1:]
	}
	if len(words) < 2 {
		return errUnknown
	}
	target := words[len(words)-1]
	for _, source := range words[:len(words)-1] {
		info, err := fs.Stat(folder, source)
		if err != nil {
			return err
		}
		f.mode = int64(info.Mode().Perm())
		name := strings.Trim(target, "/")
		if info.IsDir() {
			if entries, err := fs.ReadDir(folder, source); err != nil || len(entries) > 0 {
				return errors.Join(err, errUnknown)
			}
			img.files.add(name+"/", file{mode: f.mode, uid: f.uid, gid: f.gid})
			continue
		}
		if strings.HasSuffix(target, "/") {
			name = path.Join(name, path.Base(source))
		}
		if f.content, err = fs.ReadFile(folder, source); err != nil {
			return err
		}
		img.files.add(name, f)
	}
	return nil
}

// add also makes the missing folders above the file, which belong to root.
func (t tree) add(name string, f file) {
	t[name] = f
	for above := path.Dir(path.Clean(name)); above != "."; above = path.Dir(above) {
		if _, exists := t[above+"/"]; !exists {
			t[above+"/"] = file{mode: 0o755}
		}
	}
}
