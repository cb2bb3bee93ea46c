package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestHelpBeginsWithDailyWork(t *testing.T) {
	_, help, _ := run(t, "", "--help")
	rest := help
	for _, part := range []string{"Basic Commands:\n  status ", "  queue ", "Configuration Commands:", "  apply ", "  ca ", "Flags:", "The exit codes"} {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or out of order in\n%s", part, help)
		}
	}
}

func TestSynonyms(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for typed, meant := range map[string]string{
		"version":                 "--version",
		"mailq -o name":           "queue messages -o name",
		"message list -o name":    "queue messages -o name",
		"message ls -o name":      "queue messages -o name",
		"queue ls -o name":        "queue list -o name",
		"queue flush":             "queue retry",
		"message hold 06H0 --yes": "message freeze 06H0 --yes",
		"track find --from a@b.test --to c@d.test": "track find --sender a@b.test --recipient c@d.test",
	} {
		code, got, stderr := run(t, "", strings.Fields(typed)...)
		if _, want, _ := run(t, "", strings.Fields(meant)...); code != exitOK || got != want || got == "" {
			t.Errorf("%s: exit code %d, %s%s\nwant %s", typed, code, stderr, got, want)
		}
	}
	for typed, meant := range map[string]string{
		"postqueue -f":            "'queue retry'",
		"--node x postcat -q 1":   "'message show ID'",
		"qeueu list":              "'queue'",
		"drain x":                 "'node drain'",
		"queue purge --yes":       "'queue delete'",
		"queue lsit":              "'queue list'",
		"get nodes":               "'node list'",
		"get virtualsever":        "'VirtualServer'",
		"mailq --from a@b.test":   "--filter 'sender = ADDRESS'",
		"track find --recipent x": "'--recipient'",
		"queue list -A":           "'--all-nodes'",
	} {
		code, _, stderr := run(t, "", strings.Fields(typed)...)
		if _, hint, _ := strings.Cut(stderr, "did you mean"); code != exitUsage || !strings.Contains(hint, meant) {
			t.Errorf("%s: exit code %d, %s; want %s", typed, code, stderr, meant)
		}
	}
}

func TestWordsOfTheManual(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for typed, meant := range map[string]string{
		"ca revoke --help":                   "ca withdraw --help",
		"ca revoke ada":                      "ca withdraw ada",
		"configuration log -o json":          "directory log -o json",
		"configuration undo":                 "directory undo",
		"help configuration":                 "help directory",
		"alert silences":                     "notify silences",
		"alerts test --help":                 "notify test --help",
		"api-keys --revoke web":              "api-keys --withdraw web",
		"api-keys shop --add a --revoke web": "api-keys shop --add a --withdraw web",
	} {
		got := fmt.Sprint(run(t, "", strings.Fields(typed)...))
		if want := fmt.Sprint(run(t, "", strings.Fields(meant)...)); got != want {
			t.Errorf("%s: %s\nwant %s", typed, got, want)
		}
	}
	for typed, want := range map[string]string{
		"--help":           "(alias: configuration)",
		"help":             "(alias: alert)",
		"ca":               "(alias: revoke)",
		"api-keys --help":  "(alias: --revoke)",
		"revoke ada":       "did you mean 'ca withdraw' or 'dkim revoke'?",
		"ca revok ada":     "did you mean 'ca withdraw'?",
		"configuraton log": "did you mean 'directory'?",
		"alrt test":        "did you mean 'notify'?",
		"config backup":    "'directory backup FILE'",
		"alerts list":      "did you mean 'doctor' or 'notify silences'?",
	} {
		if _, stdout, stderr := run(t, "", strings.Fields(typed)...); !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: want %q in %s%s", typed, want, stdout, stderr)
		}
	}
}

// cobra would silently run the first of two commands with the same name.
func TestNoAliasHidesACommand(t *testing.T) {
	for _, cmd := range below(newRoot()) {
		for _, name := range append(cmd.Aliases, cmd.Name()) {
			if found, _, _ := cmd.Parent().Find([]string{name}); found != cmd {
				t.Errorf("%q names both %q and %q", name, pathOf(cmd), pathOf(found))
			}
		}
	}
}

func TestCompletionOfAliases(t *testing.T) {
	for typed, want := range map[string]string{
		"conf":             "configuration :4",
		"al":               "alert :4",
		"ca rev":           "revoke :4",
		"configuration un": "undo :4",
		"ca re":            "repair replace retire :4",
		"con":              "connector console context convert :4",
	} {
		_, stdout, _ := run(t, "", strings.Fields("__completeNoDesc "+typed)...)
		if got := strings.Join(strings.Fields(stdout), " "); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}

func TestSuggestedCommandsExist(t *testing.T) {
	root := newRoot()
	for words, commands := range instead {
		for command := range strings.SplitSeq(commands, ", ") {
			if cmd, _, err := root.Find(strings.Fields(command)); err != nil || cmd.HasSubCommands() {
				t.Errorf("%s: there is no command %q", words, command)
			}
		}
		for typed := range strings.SplitSeq(words, ", ") {
			if _, rest, _ := root.Find(strings.Fields(typed)); len(rest) == 0 {
				t.Errorf("%q is a command, and needs no suggestion", typed)
			}
		}
	}
}

func TestCompletion(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for typed, want := range map[string]string{
		"get Virt":                             "VirtualServer\n:4\n",
		"edit virt":                            "virtualserver\n:4\n",
		"patch virt":                           "virtualserver\n:4\n",
		"patch Server par":                     "paris-1\n:4\n",
		"patch VirtualServer mx relay.on":      "relay.only\n:6\n",
		"patch VirtualServer/mx relay.only=":   "relay.only=true\nrelay.only=false\n:4\n",
		"delete servers par":                   "paris-1\n:4\n",
		"node drain par":                       "paris-1\n:4\n",
		"top --node par":                       "paris-1\n:4\n",
		"queue flush q2 q1":                    "q1\n:4\n",
		"get -o y":                             "yaml\n:4\n",
		"node add ":                            ":4\n",
		"directory backup ":                    ":0\n", // the shell offers files
		"--endpoint unix:/nowhere node drain ": ":4\n",
	} {
		if _, got, _ := run(t, "", strings.Split("__complete "+typed, " ")...); got != want {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
}

func TestApplyShowsTypingMistakesAndRefusalsTogether(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for name, refused := range map[string]bool{"wrong": true, "new": false} {
		code, stdout, stderr := run(t, "kind: Server\nname: "+name+"\nspec:\n  routingGruop: paris\n", "apply", "-f", "-")
		if code != exitFailed || stdout != "" || !strings.Contains(stderr, "line 4") || strings.Contains(stderr, "Apart from") != refused {
			t.Errorf("%s: exit code %d, %s%s", name, code, stdout, stderr)
		}
	}
}
