package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/authority/recovery"
)

func TestFilesOfABackup(t *testing.T) {
	secret := recovery.File{Object: "SMTPConnector/internet", Field: "passwordFile", Path: "/etc/postroad/gmail.secret"}
	chat := recovery.File{Object: "Channel/chat", Field: "urlFile", Path: "/etc/postroad/chat.url"}
	key := recovery.File{Object: "VirtualServer/mx", Field: "keyFile", Path: "/etc/ssl/mx.key"}
	unused := recovery.File{Object: "SMTPConnector/old", Field: "passwordFile", Path: "/etc/postroad/old.secret"}
	named := []recovery.File{secret, chat, key, unused}
	var files []backupFile
	for i := range 200 {
		server := fmt.Sprintf("s%03d", i)
		state := map[int]string{7: fileMissing, 8: fileOtherKey}[i]
		if state == "" {
			state = fileHeld
		}
		files = append(files, backupFile{server, secret, state}, backupFile{server, chat, fileHeld}, backupFile{server, key, fileElsewhere})
	}

	if got := filesNotHeld(named, files); !slices.Equal(got, []recovery.File{secret, key, unused}) {
		t.Errorf("not held are %v", got)
	}
	text := describeFiles(named, files)
	rest := text
	for _, part := range []string{
		"  /etc/postroad/chat.url on s000, s001, s002, s003, s004 and 195 more\n",
		"  /etc/postroad/gmail.secret on s000, s001, s002, s003, s004 and 193 more\n",
		"have not stored them", "  /etc/postroad/gmail.secret (passwordFile of SMTPConnector/internet) on s007\n",
		"earlier recovery key", "  /etc/postroad/gmail.secret (passwordFile of SMTPConnector/internet) on s008\n",
		"outside the configuration folder", "  /etc/ssl/mx.key (keyFile of VirtualServer/mx) on s000,",
		"no server uses them", "  /etc/postroad/old.secret (passwordFile of SMTPConnector/old)\n",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or out of order:\n%s", part, text)
		}
	}
	if got := describeFiles([]recovery.File{chat}, files[1:2]); got != "  /etc/postroad/chat.url on s000\n" {
		t.Errorf("a backup with all files is described as:\n%s", got)
	}
}

func TestFilesOfABackupWithAPathForEachServer(t *testing.T) {
	var files []backupFile
	for i := range 200 {
		files = append(files, backupFile{fmt.Sprint("s", i), recovery.File{Path: fmt.Sprintf("/etc/postroad/s%d.key", i)}, fileHeld})
	}
	if text := describeFiles(nil, files); strings.Count(text, "\n") != 21 || !strings.HasSuffix(text, "and 180 more\n") {
		t.Errorf("the list is not cut short:\n%s", text)
	}
}
