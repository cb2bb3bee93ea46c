package postfix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/migration/convert"
)

// collector gathers an archive on the host that runs Postfix. It changes nothing there.
type collector struct {
	*Archive
	ctx    context.Context
	folder string // of the configuration; empty for Postfix's default
	source *source
}

// Collect gathers the configuration of the Postfix on this host. The folder is that of main.cf, or empty for the default instance.
func Collect(ctx context.Context, folder string) (*Archive, error) {
	c := &collector{Archive: &Archive{files: map[string][]byte{}}, ctx: ctx, folder: folder}
	for _, step := range []func() error{c.parameters, c.addresses, c.users, c.logins, c.tables, c.opened} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return c.Archive, nil
}

// run runs a program of Postfix, whose folder is often not in a user's PATH.
func (c *collector) run(program string, args ...string) (string, error) {
	for _, place := range []string{program, "/usr/sbin/" + program, "/usr/local/sbin/" + program} {
		if _, err := exec.LookPath(place); err != nil {
			continue
		}
		if c.folder != "" {
			args = append([]string{"-c", c.folder}, args...)
		}
		var stderr strings.Builder
		cmd := exec.CommandContext(c.ctx, place, args...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("%s has failed (%w): %q", program, err, strings.TrimSpace(stderr.String()))
		}
		return string(out), nil
	}
	return "", fmt.Errorf("this host has no %s; run the command on the host that runs Postfix", program)
}

// keep reads a file into the archive.
func (c *collector) keep(name string) ([]byte, error) {
	if file, ok := c.files[name]; ok {
		return file, nil
	}
	// A pipe would block. Users control their .forward files, so only forwards may read those.
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() || isForward(name) {
		return nil, fs.ErrNotExist
	}
	file, err := readFile(name)
	if err == nil {
		c.files[name] = file
	} else if !errors.Is(err, fs.ErrNotExist) {
		c.Warnings = append(c.Warnings, err.Error())
	}
	return file, err
}

func (c *collector) parameters() error {
	all, err := c.run("postconf", "-d")
	if err != nil {
		return err
	}
	own, err := c.run("postconf", "config_directory", "myhostname", "mydomain", "mynetworks")
	if err != nil {
		return err
	}
	h := &c.host
	h.Defaults, h.Values = assignments(all), assignments(own)
	h.Version = h.Defaults["mail_version"]
	if h.ConfigDirectory, err = filepath.Abs(cmp.Or(c.folder, h.Values["config_directory"])); err != nil {
		return err
	}
	delete(h.Values, "config_directory")
	c.source, err = collectedSource(*h, c.keep)
	return err
}

// assignments reads the output of postconf.
func assignments(text string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := cutAssignment(strings.TrimSpace(line)); ok {
			values[name] = value
		}
	}
	return values
}

func (c *collector) view(s *service) view { return view{&converter{source: c.source}, s} }

func (c *collector) addresses() error {
	interfaces, err := net.InterfaceAddrs()
	c.host.Addresses = map[string][]netip.Addr{}
	for _, a := range interfaces {
		if network, err := netip.ParsePrefix(a.String()); err == nil && !network.Addr().IsLinkLocalUnicast() {
			c.host.Addresses["all"] = append(c.host.Addresses["all"], network.Addr())
		}
	}
	for _, name := range slices.Concat(c.view(nil).list("inet_interfaces"), c.view(nil).list("proxy_interfaces")) {
		if _, literal := parseNetwork(name); !literal && name != "all" && name != "loopback-only" && name != "localhost" {
			found, _ := net.DefaultResolver.LookupNetIP(c.ctx, "ip", name) // the converter reports a name without addresses
			for _, a := range found {
				c.host.Addresses[name] = append(c.host.Addresses[name], a.Unmap())
			}
		}
	}
	return err
}

// users asks getent, which also lists the users from LDAP unless their enumeration is off.
func (c *collector) users() error {
	passwd, err := exec.CommandContext(c.ctx, "getent", "passwd").Output()
	if err != nil {
		if passwd, err = readFile("/etc/passwd"); err != nil {
			return err
		}
	}
	for _, line := range physicalLines(passwd) {
		f := strings.Split(line, ":")
		if len(f) != 7 {
			continue
		}
		uid, _ := strconv.Atoi(f[2])
		u := user{Name: f[0], UID: uid, Home: f[5], Shell: f[6]}
		c.forwards(&u)
		c.host.Users = append(c.host.Users, u)
	}
	return nil
}

// maxForwards is the size of all .forward files of one user, who must not be able to fill root's memory.
const maxForwards = 1 << 20

func isForward(name string) bool { return strings.HasPrefix(path.Base(name), ".forward") }

// forwards keeps the .forward files of a user.
func (c *collector) forwards(u *user) {
	entries, err := os.ReadDir(u.Home) // many users have no home
	if errors.Is(err, fs.ErrPermission) {
		c.ClosedHomes = append(c.ClosedHomes, u.Home)
		u.Forwards = []string{".forward"}
	}
	room := maxForwards
	for _, e := range entries {
		if name := path.Join(u.Home, e.Name()); isForward(name) && e.Type().IsRegular() {
			file, err := readForward(name, u.UID, room)
			if err != nil || file != nil {
				u.Forwards = append(u.Forwards, e.Name())
			}
			if err != nil {
				c.Warnings = append(c.Warnings, err.Error())
			} else if file != nil {
				c.files[name] = file
				room = room - len(file)
			}
		}
	}
}

// readForward returns nil for a file that Postfix ignores because somebody else could have written it.
// It checks the open file, since a user could swap it for a link to a secret at any time.
func readForward(name string, uid, room int) ([]byte, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	trustedOwner := owner == 0 || owner == uid
	worldWritable := info.Mode()&0o002 != 0
	if !info.Mode().IsRegular() || !trustedOwner || worldWritable {
		return nil, nil
	}
	file, err := io.ReadAll(io.LimitReader(f, int64(room)+1))
	if len(file) > room {
		return nil, fmt.Errorf("%s is too large, since the .forward files of a user may have 1 MiB in all", name)
	}
	return file, err
}

// tableFile finds the tables that have a file. Those of databases have the query.
var tableFile = lazyregexp.New(`\b(hash|btree|lmdb|cdb|dbm|sdbm|texthash|regexp|pcre|cidr|ldap|mysql|pgsql|sqlite|memcache):(/[^\s,{}]+)`)

// tables keeps the file of each table that a setting names, even if this version does not convert it.
func (c *collector) tables() error {
	_, _ = c.keep("/etc/mailname")
	_, _ = c.keep("/etc/hosts")
	values := c.view(nil).get("alias_maps")
	aliases := tableFile().FindAllString(values, -1)
	c.host.Owners = map[string]int{}
	for _, m := range tableFile().FindAllStringSubmatch(values, -1) {
		if info, err := os.Stat(m[2] + databaseEnding(m[1])); err == nil {
			c.host.Owners[m[0]] = int(info.Sys().(*syscall.Stat_t).Uid)
		}
	}
	var withKeys []string // `postmap -F` has put the TLS keys themselves into these databases
	for _, s := range c.source.settings {
		if s.name == "tls_server_sni_maps" {
			withKeys = append(withKeys, tableFile().FindAllString(c.view(s.service).get(s.name), -1)...)
		}
		if !strings.HasSuffix(s.name, "_database") && !strings.Contains(s.name, "_cache") && s.name != "address_verify_map" {
			values += " " + c.view(s.service).get(s.name)
		}
	}
	c.host.Tables = map[string]string{}
	for _, m := range tableFile().FindAllStringSubmatch(values, -1) {
		_, _ = c.keep(path.Clean(m[2]))
		if _, done := c.host.Tables[m[0]]; !done && !slices.Contains(withKeys, m[0]) && isStale(m[1], m[2]) {
			program := map[bool]string{true: "postalias", false: "postmap"}[slices.Contains(aliases, m[0])]
			if text, err := c.run(program, "-s", m[0]); err != nil {
				c.Warnings = append(c.Warnings, err.Error())
			} else {
				c.host.Tables[m[0]] = databaseMarks().ReplaceAllString(text, "")
			}
		}
	}
	return nil
}

// databaseMarks are the entries that postalias adds by itself.
var databaseMarks = lazyregexp.New(`(?m)^(@|YP_LAST_MODIFIED|YP_MASTER_NAME):\s.*\n`)

func databaseEnding(kind string) string {
	return map[string]string{"hash": ".db", "btree": ".db", "lmdb": ".lmdb", "cdb": ".cdb"}[kind]
}

// isStale says whether the text of a table is lost, or has changed since the database was made that Postfix reads.
func isStale(kind, name string) bool {
	ending := databaseEnding(kind)
	database, err := os.Stat(name + ending)
	if ending == "" || err != nil {
		return false
	}
	text, err := os.Stat(name)
	return err != nil || text.ModTime().After(database.ModTime())
}

// opened keeps the files that only a conversion finds, such as a table that another table names.
func (c *collector) opened() error {
	c.source.host = c.host
	_, _ = c.source.convert(convert.Target{}) // the conversion of the archive reports the same errors
	return nil
}
