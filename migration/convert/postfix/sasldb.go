package postfix

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
)

// logins reads the sasldb of each service that checks passwords with Cyrus SASL.
func (c *collector) logins() error {
	c.host.Logins = map[string]map[string]string{}
	for _, s := range c.source.services {
		v := c.view(s)
		if s.command != "smtpd" || !v.yes("smtpd_sasl_auth_enable") || v.get("smtpd_sasl_type") != "cyrus" {
			continue
		}
		name := v.get("smtpd_sasl_path")
		if file := c.sasldbOf(v, name); file != "" && c.host.Logins[name] == nil {
			// Debian's smtpd runs in a chroot, where it finds its own copy.
			dump, err := c.dump(path.Join(v.get("queue_directory"), file))
			if err != nil || !v.chrooted() {
				dump, err = c.dump(file)
			}
			if err != nil {
				c.Warnings = append(c.Warnings, "the passwords in "+file+" cannot be read with db_dump: "+err.Error())
			} else {
				c.host.Logins[name] = parseSasldb(dump)
			}
		}
	}
	return nil
}

func (c *collector) dump(file string) (string, error) {
	dump, err := exec.CommandContext(c.ctx, "db_dump", file).Output()
	return string(dump), err
}

// sasldbOf finds the database in the configuration of Cyrus SASL. It is empty if the passwords are elsewhere,
// and notes in the archive if they are those of the host's users.
func (c *collector) sasldbOf(v view, name string) string {
	var conf []byte
	for _, folder := range append(strings.Split(v.get("cyrus_sasl_config_path"), ":"), c.host.ConfigDirectory+"/sasl", "/etc/sasl2", "/usr/lib/sasl2") {
		if conf == nil && folder != "" {
			conf, _ = readFile(path.Join(folder, name+".conf"))
		}
	}
	option := func(name, usual string) string {
		if m := regexp.MustCompile(`(?m)^` + name + `:[ \t]*(.*\S)`).FindSubmatch(conf); m != nil {
			return string(m[1])
		}
		return usual
	}
	daemon, _ := readFile("/etc/default/saslauthd")
	switch option("pwcheck_method", "auxprop") {
	case "auxprop":
		if option("auxprop_plugin", "sasldb") == "sasldb" {
			return option("sasldb_path", "/etc/sasldb2")
		}
	case "saslauthd":
		if regexp.MustCompile(`(?m)^MECHANISMS="?sasldb"?$`).Match(daemon) {
			return "/etc/sasldb2"
		}
		// With a PAM service of its own, or with the realm in the name (-r), the users may be others than those of the host.
		if _, err := os.Stat("/etc/pam.d/smtp"); errors.Is(err, fs.ErrNotExist) && regexp.MustCompile(`(?m)^MECHANISMS="?(pam|shadow)"?$`).Match(daemon) &&
			!regexp.MustCompile(`(?m)^OPTIONS=.*-\w*r\b`).Match(daemon) {
			c.host.PAM = append(c.host.PAM, name)
		}
	}
	return ""
}

// parseSasldb reads the output of db_dump, in which keys and values take turns as indented lines of hexadecimal digits.
func parseSasldb(dump string) map[string]string {
	passwords := map[string]string{}
	texts := []string{}
	for line := range strings.Lines(dump) {
		if text, err := hex.DecodeString(strings.TrimSpace(line)); err == nil && line[0] == ' ' {
			texts = append(texts, string(text))
		}
	}
	for ; len(texts) >= 2; texts = texts[2:] {
		if key := strings.Split(texts[0], "\x00"); len(key) == 3 && key[2] == "userPassword" && texts[1] != "" {
			passwords[key[0]+"@"+key[1]] = texts[1]
		}
	}
	return passwords
}
