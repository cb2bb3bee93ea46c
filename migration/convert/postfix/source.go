package postfix

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/textfile"
)

// setting is a parameter that main.cf, or an option -o in master.cf, gives a value.
type setting struct {
	name, value string
	service     *service // nil in main.cf
	read        bool     // the converter has asked for it
	referenced  bool     // another value names it with $
}

func (s *setting) String() string {
	if s.service != nil {
		return s.name + " of " + s.service.String()
	}
	return s.name
}

// service is a line of master.cf.
type service struct {
	name, kind, command string
	options             map[string]*setting
	arguments           []string // of the command
	chroot              string   // y, n or -
	used                bool     // mail passes through it
}

func (s *service) String() string { return "service " + s.name + " in master.cf" }

// source is a configuration of Postfix.
type source struct {
	// A collected source knows its host, and reads files by their original paths. Any other has a folder.
	collected bool
	host      host
	read      func(path string) ([]byte, error)
	folder    string

	main     map[string]*setting
	settings []*setting // in the order of the files
	services []*service
}

// parse reads the lines of main.cf and master.cf, and those of postconf -P, in any mixture.
func (s *source) parse(file []byte) error {
	lines, err := logicalLines(file)
	if err = cmp.Or(textfile.CheckMark(file), err); err != nil {
		return err
	}
	for _, l := range lines {
		name, value, ok := cutAssignment(l.text)
		parts := strings.Split(name, "/")
		switch {
		case strings.HasPrefix(l.text, "postconf: warning: "):
		case !ok:
			if !s.parseService(split(l.text, blanks)) {
				return fmt.Errorf("line %d is neither NAME = VALUE nor a service of master.cf; correct it, or indent it if it continues the line before",
					l.number)
			}
		case len(parts) == 3:
			owner := s.service(parts[0], parts[1])
			if owner == nil {
				return fmt.Errorf("line %d belongs to a service that no line before it describes; put the output of postconf -M before that of postconf -P",
					l.number)
			}
			s.set(owner, parts[2], value)
		default:
			s.set(nil, name, value)
		}
	}
	return nil
}

func (s *source) parseService(words []string) bool {
	if len(words) < 8 || !slices.Contains([]string{"inet", "unix", "unix-dgram", "fifo", "pass"}, words[1]) {
		return false
	}
	added := &service{name: words[0], kind: words[1], chroot: words[4], command: words[7], arguments: words[8:], options: map[string]*setting{}}
	if old := s.service(added.name, added.kind); old != nil { // the last line counts
		s.services = slices.DeleteFunc(s.services, func(x *service) bool { return x == old })
	}
	s.services = append(s.services, added)
	for arguments := words[8:]; len(arguments) > 0 && strings.HasPrefix(arguments[0], "-"); arguments = arguments[1:] {
		option, is := strings.CutPrefix(arguments[0], "-o")
		if option == "" && len(arguments) > 1 {
			arguments = arguments[1:]
			option = arguments[0]
		}
		name, value, ok := cutAssignment(unbrace(option))
		if is && !ok {
			return false
		} else if is {
			s.set(added, name, value)
		}
	}
	return true
}

func (s *source) set(owner *service, name, value string) {
	in := s.main
	if owner != nil {
		in = owner.options
	}
	if in[name] == nil {
		in[name] = &setting{name: name, service: owner}
		s.settings = append(s.settings, in[name])
	}
	in[name].value = value
}

func (s *source) service(name, kind string) *service {
	if i := slices.IndexFunc(s.services, func(x *service) bool { return x.name == name && x.kind == kind }); i >= 0 {
		return s.services[i]
	}
	return nil
}
