package conventions

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// containerCommands returns the matches in the pages and in the programs' texts, by file. Continued lines count as one.
func containerCommands(t *testing.T, pattern string) map[string][]string {
	t.Helper()
	texts := pages(t)
	for _, root := range []string{"cmd", "node", "deploy"} {
		err := filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
			isSource := strings.Contains(" .go .tmpl .html .txt .yaml ", " "+filepath.Ext(path)+" ")
			if err != nil || !isSource || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			texts[path] = string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	command := regexp.MustCompile(pattern)
	found := map[string][]string{}
	for file, text := range texts {
		if lines := command.FindAllString(strings.ReplaceAll(text, "\\\n", " "), -1); lines != nil {
			found[file] = lines
		}
	}
	if len(found) == 0 {
		t.Fatalf("nothing matches %s", pattern)
	}
	return found
}

// Docker's default log grows without a limit. The driver must be named, because journald refuses max-size.
func TestLastingContainersRotateTheirLog(t *testing.T) {
	atTop(t)
	rotates := regexp.MustCompile(`--log-driver json-file +--log-opt max-size=\d+m +--log-opt max-file=\d`)
	for file, lines := range containerCommands(t, `(docker|podman) run( [^\n'`+"`"+`]*)? (-d|--detach|--restart)\b.*`) {
		for _, line := range lines {
			if !rotates.MatchString(line) {
				t.Errorf("%s starts a container whose log is never rotated: %s", file, line)
			}
		}
	}
}

func TestLastingComposeServicesRotateTheirLog(t *testing.T) {
	atTop(t)
	files, _ := filepath.Glob("deploy/docker/*.yaml") // the pattern is valid
	lasting := 0
	for _, file := range files {
		var compose struct {
			Services map[string]struct {
				Entrypoint []string
				Logging    struct {
					Driver  string
					Options map[string]string
				}
			}
		}
		text, err := os.ReadFile(file)
		if err == nil {
			err = yaml.Unmarshal(text, &compose)
		}
		if err != nil {
			t.Fatal(err)
		}
		for name, service := range compose.Services {
			if len(service.Entrypoint) > 0 { // It runs one command of postroadctl.
				continue
			}
			lasting++
			if log := service.Logging; log.Driver != "json-file" || log.Options["max-size"] == "" || log.Options["max-file"] == "" {
				t.Errorf("%s: the log of %s is never rotated", file, name)
			}
		}
	}
	if lasting == 0 {
		t.Error("no Compose file has a node")
	}
}

// Without -i, a command in a container reads nothing.
func TestCommandsInContainersGetTheirInput(t *testing.T) {
	atTop(t)
	reads := regexp.MustCompile(` -f -|=-( |$)|<| sendmail | user password | recover\b| recovery (show|check)|before each`)
	interactive := regexp.MustCompile(`exec -it? `)
	for file, lines := range containerCommands(t, `(docker|podman|kubectl)\b[^\n|]* exec [^\n|]*postroad.*`) {
		for _, line := range lines {
			if reads.MatchString(line) && !interactive.MatchString(line) {
				t.Errorf("%s needs -i in: %s", file, line)
			}
		}
	}
}
