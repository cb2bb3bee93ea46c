//go:build integration

package migration

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// peers start the programs that a site needs besides Postfix, after its files are in place.
var peers = map[string]func(t *testing.T){
	"checks":    func(t *testing.T) { startPolicyServices(t); startMacroMilter(t) },
	"direct":    startResolver,
	"dovecot":   startDovecot,
	"pam":       startSaslauthd,
	"maildir":   makeSasldb,
	"procmail":  makeSasldb,
	"databases": startDatabases,
	"pipes":     giveAliasesToList,
}

// TestSites runs each folder of testdata as one site. testdata/README.md describes the files.
func TestSites(t *testing.T) {
	folders, err := filepath.Glob("testdata/*/site.txtar")
	harness.Must(t, err)
	for _, site := range folders {
		name := filepath.Base(filepath.Dir(site))
		onOwnMachine(t, name, func(t *testing.T) {
			files, probes := readCases(t, filepath.Dir(site))
			p := start(t, files, 0, peers[name])
			if name == "filters" { // amavis must know the port that Postfix has got
				p.startFilters()
			}
			for _, line := range probes {
				p.sendWritten(line)
			}
			p.compareSent()
			if name == "pipes" { // the hop to a filter behind a pipe is no difference
				if r := p.replay(p.file); len(r.Differences) > 0 || r.Same == 0 {
					t.Errorf("the replay of Postfix's own log says %+v", r)
				}
			}
		})
	}
}

// readCases joins the sections of a site's files.
func readCases(t *testing.T, folder string) (files map[string]string, probes []string) {
	cases, err := filepath.Glob(filepath.Join(folder, "*.txtar"))
	harness.Must(t, err)
	files = map[string]string{}
	for _, file := range cases {
		section := ""
		for line := range strings.Lines(harness.ReadFile(t, file)) {
			if f := strings.Fields(line); len(f) == 3 && f[0] == "--" && f[2] == "--" {
				section = f[1]
			} else if section == "probes" && len(f) > 0 && f[0] != "#" {
				probes = append(probes, strings.TrimSpace(line))
			} else if section != "" && section != "probes" {
				files[section] += line
			}
		}
	}
	return files, probes
}

func readFolder(t *testing.T, folder string) map[string]string {
	entries, err := os.ReadDir(folder)
	harness.Must(t, err)
	files := map[string]string{}
	for _, e := range entries {
		files[e.Name()] = harness.ReadFile(t, filepath.Join(folder, e.Name()))
	}
	return files
}

// sendWritten sends a line of the section probes.
func (p *pair) sendWritten(line string) {
	line, instead, differs := strings.Cut(line, " ~> ")
	m, expected := parseProbe(p.T, line)
	if differs != (m.options["reported"] != "") {
		p.Fatalf("%q must have both ~> and the option reported, or neither", line)
	}
	o := p.send(m)
	o.contains = expected
	if differs {
		o.instead = strings.Split(instead, " & ")
	}
}

// compareWritten lets the outcomes differ only as the probe says, and only if the converter has reported that.
func (p *pair) compareWritten(o outcome, was, is string) {
	fits := func(outcome string, texts []string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool {
			text, lacks := strings.CutPrefix(text, "!")
			return strings.Contains(outcome, text) == lacks
		})
	}
	if (was == is) != (o.instead == nil) || !fits(was, o.contains) || !fits(is, o.instead) {
		p.Errorf("%v:\nExpected %q %q\nPostfix  %s\nPostroad %s", o.probe, o.contains, o.instead, was, is)
	}
	if text := o.options["reported"]; !strings.Contains(p.report, text) {
		p.Errorf("%v: the report lacks %q:\n%s", o.probe, text, p.report)
	}
}

var probeWord = regexp.MustCompile(`\w+="[^"]*"|\S+`)

func parseProbe(t *testing.T, line string) (m probe, expected []string) {
	question, answer, _ := strings.Cut(line, " => ")
	words := probeWord.FindAllString(question, -1)
	if len(words) < 3 || answer == "" {
		t.Fatalf("%q is not CLIENT SENDER RECIPIENT [OPTION...] => TEXT", line)
	}
	m = probe{25, words[0], strings.Trim(words[1], "<>"), words[2], "Scan", map[string]string{}}
	for _, option := range words[3:] {
		name, value, _ := strings.Cut(option, "=")
		if !slices.Contains(strings.Fields("port helo login header without size hops fold body tls10 tls12 user reported attach nul early held tls sni talk show waits any-refusal"), name) {
			t.Fatalf("%q has the unknown option %s", line, name)
		}
		m.options[name] = cmp.Or(strings.Trim(value, `"`), "yes")
	}
	if port, err := strconv.Atoi(m.options["port"]); err == nil {
		m.port = port
	}
	return m, strings.Split(answer, " & ")
}

// describe has all that a written probe compares, as one line.
func describe(m probe, reply reply, deliveries []delivery) string {
	code := fmt.Sprint(reply.code/100, "xx")
	if m.options["any-refusal"] != "" && reply.code != 250 {
		code = "refused"
	}
	text := code + reply.seen
	for _, d := range deliveries {
		if strings.HasPrefix(d.Recipient, "archive") { // a journal report is another message than Postfix's copy
			text += fmt.Sprintf(" | %s to=<%s> body=%s", d.Host, d.Recipient, d.Shown["body"])
			continue
		}
		text += fmt.Sprintf(" | %s tls=%v login=%s from=<%s> to=<%s> %s", d.Host, d.TLS, d.Login, d.Sender, strings.ToLower(d.Recipient),
			strings.NewReplacer("\n", "; ", "<", "", ">", "").Replace(d.Header))
		for _, name := range strings.FieldsFunc(m.options["show"], func(c rune) bool { return c == ',' }) {
			text += fmt.Sprintf("%s=%s ", name, d.Shown[name])
		}
	}
	return text
}
