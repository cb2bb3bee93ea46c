//go:build integration

// Package upgrade opens data folders that released versions left behind with the
// binaries of today, and expects to find all mail, orders, counts, history and objects
// as the old version knew them. testdata/README.md says how such a folder is made.
package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var keep = flag.String("keep", "", "make the folder of this version first, as testdata/NAME.tar.gz, and NAME.json with what the version says of it")

// soon is how long anything may take that happens by itself.
const soon = 30 * time.Second

// answers are what a version says of a folder: the JSON of postroadctl by command.
type answers map[string]any

// mailFolders is the place among the answers of the messages that lie in folders.
const mailFolders = "maildir and badmail"

// privateKeys is the place among the answers of the checksums of private DKIM keys.
const privateKeys = "private keys"

func TestFoldersOfReleases(t *testing.T) {
	alone(t)
	if *keep != "" {
		makeFolder(t, *keep)
	}
	archives, err := filepath.Glob("testdata/*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no folder of a release in testdata: %v", err)
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(name, func(t *testing.T) {
			b, err := os.ReadFile(filepath.Join("testdata", name+".json"))
			harness.Must(t, err)
			var want answers
			harness.Must(t, json.Unmarshal(b, &want))
			c := open(t, unpack(t, archive))
			if kept, ok := want[privateKeys]; ok {
				if err := errors.Join(compare(privateKeys, kept, keys(t, c))...); err != nil {
					t.Error(err)
				}
			}
			for _, command := range sorted(want) {
				if command == mailFolders || command == privateKeys {
					continue
				}
				t.Run(command, func(t *testing.T) {
					harness.Eventually(t, 10*time.Second, func() error { // what was ordered before a kill is done soon after the start
						return errors.Join(compare("", want[command], answer(t, c, command))...)
					})
				})
			}
			if want[auditRecords] != nil { // from 0.10.0 on
				t.Run("API keys", func(t *testing.T) { (&filling{t, c}).bringsKeysBack() })
				t.Run("waiting mail", func(t *testing.T) { (&filling{t, c}).releasesWaitingMail() })
				t.Run("drain", func(t *testing.T) { (&filling{t, c}).endsTheDrain() })
			}
			c.Stop()
			if err := errors.Join(compare("", want[mailFolders], folders(t, c.Data))...); err != nil {
				t.Error(err)
			}
			if name != "398f8f6" { // the only release without second copies
				t.Run("second copies", func(t *testing.T) { takeOver(t, unpack(t, archive)) })
			}
		})
	}
}

// bringsKeysBack undoes changes from the time when the accounts had all their API keys. The revoked key must not return.
func (f *filling) bringsKeysBack() {
	f.undo("a key has leaked", "--force")
	harness.Must(f.T, f.Ctl("api-keys", "shop").Says(0, "valid", "!leaked"))
	f.undo("too early")
	harness.Must(f.T, f.Ctl("api-keys", "fax").Says(0, "dropped"))
}

// releasesWaitingMail removes the cause for which each message waits. The message must get its usual route.
func (f *filling) releasesWaitingMail() {
	f.undo("a slow line")
	f.await("messages", "recipient = large@secure.test and connector = partner and not nexthop ~ *unreachable")
	f.Change("delete", "MailRule", "protect").OK(f.T)
	f.Change("delete", "MailRule", "steer").OK(f.T)
	f.Ctl("device", "unblock", "scanner").OK(f.T)
	f.order("north-1", "message", "thaw", "--filter", "hold = limit")
	for _, name := range []string{"secret", "steered", "blocked", "above"} {
		f.await("messages", "recipient = "+name+"@outside.test and connector = internet and hold = none")
	}
}

// endsTheDrain finds no route to the drained routing group until it is undrained.
func (f *filling) endsTheDrain() {
	route := f.Prints("route", "explain", "bruno@example.test", "--from", "north-1")
	harness.Shows(f.T, soon, route, "drained")
	f.Change("group", "undrain", "south").OK(f.T)
	harness.Shows(f.T, soon, route, "north-south", "!drained", "!unreachable")
}

// takeOver starts the organisation without south-1's spool. Its waiting message has to come from
// the copy that the old version left on south-2.
func takeOver(t *testing.T, data string) {
	harness.Must(t, os.RemoveAll(filepath.Join(data, "nodes/south-1/spool")))
	c := open(t, data)
	harness.Shows(t, soon, c.Prints("track", "follow", "slow@slow.test"), "TAKEOVER")
	(&filling{t, c}).await("messages", "recipient = slow@slow.test")
}

// keys returns the checksums of the private DKIM keys in etcd and in a node's catalog.
func keys(t *testing.T, c *harness.Cluster) (sums []any) {
	t.Helper()
	backups := c.Ctl("directory", "backup", "-").OK(t).Stdout + c.Ctl("directory", "backup", "-", "--kept").OK(t).Stdout
	for _, key := range privateKey.FindAllString(backups, -1) {
		sums = append(sums, fmt.Sprintf("%x", sha256.Sum256([]byte(key))))
	}
	return sums
}

var privateKey = regexp.MustCompile(`(?s)BEGIN PRIVATE KEY.*?END PRIVATE KEY|privateKey: \S{40,}`)

// alone waits for other runs of this test on the machine: until a node has read the
// directory it listens where its folder says.
func alone(t *testing.T) {
	t.Helper()
	harness.Eventually(t, 5*time.Minute, func() error {
		l, err := net.Listen("tcp", "127.66.0.10:2525")
		if err == nil {
			t.Cleanup(func() { l.Close() })
		}
		return err
	})
}

// unpack returns a new data folder with the content of an archive.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	data := t.TempDir()
	harness.Command(t, "", "tar", "-xzf", archive, "-C", data).OK(t)
	// A node deletes tracking files by their date, after a week.
	tracking, err := filepath.Glob(filepath.Join(data, "nodes/*/tracking/*.jsonl"))
	if err != nil || len(tracking) == 0 {
		t.Fatalf("no tracking files: %v", err)
	}
	for _, path := range tracking {
		dir, name := filepath.Split(path)
		harness.Must(t, os.Rename(path, dir+today()+name[len(time.DateOnly):]))
	}
	redateHistory(t, data)
	return data
}

// redateHistory moves audit records, traffic tables and the removals of hosts, which nodes forget after 400 days.
// They become three days old, and so stay apart from what the test adds.
func redateHistory(t *testing.T, data string) {
	t.Helper()
	then := time.Now().UTC().AddDate(0, 0, -3)
	for _, pattern := range []string{"audit/*.jsonl", "audit/*/*.jsonl", "top/days/*.day", "top/days/*/*.day"} {
		days, err := filepath.Glob(filepath.Join(data, "nodes/*", pattern))
		harness.Must(t, err)
		for _, path := range days {
			harness.Must(t, os.Rename(path, filepath.Join(filepath.Dir(path), then.Format(time.DateOnly)+filepath.Ext(path))))
		}
	}
	books, err := filepath.Glob(filepath.Join(data, "nodes/*/handover.json"))
	harness.Must(t, err)
	for _, path := range books {
		moved := unixMs.ReplaceAllStringFunc(harness.ReadFile(t, path), func(quoted string) string {
			ms, _ := strconv.ParseInt(strings.Trim(quoted, `"`), 10, 64)
			const day = 24 * time.Hour
			return fmt.Sprintf(`"%d"`, then.Truncate(day).UnixMilli()+ms%day.Milliseconds())
		})
		harness.Must(t, os.WriteFile(path, []byte(moved), 0o600))
	}
}

var unixMs = regexp.MustCompile(`"\d{13}"`)

func today() string { return time.Now().UTC().Format(time.DateOnly) }

// open starts the organisation of a data folder on ports of its own. It is as the release left it, and so not strict.
func open(t *testing.T, data string) *harness.Cluster {
	t.Helper()
	return harness.UpAgain(t, data, "--base-port", fmt.Sprint(harness.Ports(t, 32)))
}

func answer(t *testing.T, c *harness.Cluster, command string) (doc any) {
	t.Helper()
	r := c.Ctl(append(strings.Fields(command), "-o", "json")...).OK(t)
	if err := json.Unmarshal([]byte(r.Stdout), &doc); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return doc
}

// folders are the messages that lie in mailboxes and badmail folders, by path.
func folders(t *testing.T, data string) map[string]any {
	t.Helper()
	all := map[string]any{}
	for _, pattern := range []string{"nodes/*/maildir/*/new/*", "nodes/*/badmail/*"} {
		list, err := filepath.Glob(filepath.Join(data, pattern))
		harness.Must(t, err)
		for _, path := range list {
			all[strings.TrimPrefix(path, data+"/")] = harness.ReadFile(t, path)
		}
	}
	return all
}
