package maillog

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestAnyWayOfCollecting(t *testing.T) {
	const classic, iso = "May  4 08:00:01", "2026-05-04T08:00:01.123456789Z"
	quoted := func(text string) string { b, _ := json.Marshal(text); return string(b) }
	const pretty = "{\n\t\"" + journalTime + "\" : \"1777881601000000\",\n\t\"SYSLOG_IDENTIFIER\" : \"TAG\",\n\t\"_PID\" : \"PID\",\n\t\"MESSAGE\" : QUOTED\n}"
	entry := strings.NewReplacer("\n", "", "\t", "").Replace(pretty)
	forms := map[string]string{
		"forwarded by rsyslog":  classic + " old CUT TEXT",
		"no colon":              classic + " old TAG[PID] TEXT",
		"copied from a page":    classic + "\u00a0old\u00a0TAG[PID]:\u00a0TEXT",
		"no time":               "TAG[PID]: TEXT",
		"TCP":                   "123 <22>1 " + iso + ` old TAG PID - [x@1 a="b\] c"] TEXT`,
		"grep":                  "/var/log/mail.log.1:LINE",
		"grep -n":               `C:\logs\mail.log:120:` + iso + " old TAG[PID]: TEXT",
		"grep --color":          "\x1b[35m\x1b[Kmail.log\x1b[m\x1b[K:LINE",
		"docker logs -t":        iso + " LINE",
		"two times of RFC 3339": iso + " 2026-05-04T08:00:01.PID+00:00 old TAG[PID]: TEXT",
		"docker compose":        "\x1b[36mmail-1  | \x1b[0m" + iso + " LINE",
		"json-file":             `{"log":WHOLE,"stream":"stdout","time":"` + iso + `"}`,
		"Docker's syslog":       classic + " host 0123456789ab[7]: LINE",
		"Docker's journal":      `{"` + journalTime + `":"1","CONTAINER_ID":"0123456789ab","SYSLOG_IDENTIFIER":"mail","MESSAGE":WHOLE}`,
		"kubectl":               "[pod/mail-0/postfix] LINE",
		"CRI":                   iso + " stdout F LINE",
		"short-monotonic":       "[  123.456789] old TAG[PID]: TEXT",
		"short-delta":           "[  123.456789 <    0.000100 >] old TAG[PID]: TEXT",
		"verbose":               "Mon 2026-05-04 08:00:01.000000 UTC [s=1;i=2]\n    _PID=PID\n    MESSAGE=TEXT\n    SYSLOG_IDENTIFIER=TAG",
		"json-pretty":           pretty,
		"json-sse":              "data: " + entry + "\n",
		"json-seq":              "\x1e" + entry,
		// These forms name neither the program nor the service.
		"nameless RFC 5424": "<22>1 " + iso + " old postfix PID - -  TEXT",
		"nameless unit":     "Mon 2026-05-04 08:00:01 UTC old postfix@-.service[PID]: TEXT",
		"nameless cat":      "TEXT",
	}
	port := regexp.MustCompile(`port=\d+`)
	for name, form := range forms {
		var log strings.Builder
		for line := range strings.Lines(string(sample(t, "postfix.log"))) {
			if rec, _ := parseSyslog(trimLine(line)); daemonOf(rec.tag) != "" && (form != "TEXT" || !strings.HasPrefix(rec.text, "message repeated")) {
				pid := strings.TrimSuffix(rec.pid, "]") + "4567"
				log.WriteString(strings.NewReplacer("TAG", rec.tag, "PID", pid, "TEXT", rec.text, "LINE", trimLine(line), "QUOTED", quoted(rec.text),
					"WHOLE", quoted(line), "CUT", fmt.Sprintf("%.32s", rec.tag+"["+pid+"]:")).Replace(form) + "\n")
			}
		}
		want, _ := read(t, nil, "testdata/postfix.log")
		got, s := read(t, []byte(log.String()), "-")
		if strings.HasPrefix(name, "nameless") {
			got, want = port.ReplaceAllString(got, ""), port.ReplaceAllString(want, "")
		}
		if form == "TEXT" { // only rsyslog counts repeated lines
			want = regexp.MustCompile(`203\.0\.113\.10 .*\n.*\n`).ReplaceAllString(want, "")
		} else if s.NotUnderstood != 1 {
			t.Errorf("%s: %+v", name, s)
		}
		if got != want || s.OtherPrograms != 0 {
			t.Errorf("%s: %+v\n%s", name, s, got)
		}
	}
}

func TestTagThatIsCutInItsProgram(t *testing.T) {
	const log = "May  4 08:00:01 old postfix-outbound/submission/smtp NOQUEUE: reject: RCPT from unknown[10.0.0.1]: 554 No; from=<> to=<a@example.com>\n"
	if got, _ := read(t, []byte(log), "-"); !strings.Contains(got, "port=587") {
		t.Errorf("got %q", got)
	}
}

func TestLinesOfPostfixAreNeverPassedOver(t *testing.T) {
	const text = "postfix/smtpd[1]: NOQUEUE: reject: RCPT from unknown[10.0.0.1]: 554 No; from=<> to=<a@example.com>\n"
	got, s := read(t, []byte("May  4 08:00:01 a b c d e "+text+"May  4 08:00:01 old sshd[2]: Invalid user "+text), "-")
	if got != "" || s.NotUnderstood != 1 || s.OtherPrograms != 1 {
		t.Errorf("%+v\n%s", s, got)
	}
}
