//go:build integration

package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// gitShell stands before each step of the page. The administrator's postroadctl runs in the image
// too, and every container joins the test's closed network unless the step names another.
const gitShell = `set -e
cd "$REPOSITORY"
docker() {
	words=()
	for word in "${@:2}"; do [ "$word" = postroad ] && words+=("$IMAGE") || words+=("$word"); done
	[[ " $* " = *" --network "* ]] || words=(--network "$NETWORK" "${words[@]}")
	command docker "$1" "${words[@]}"
}
postroadctl() {
	docker run --rm -i --user "$(id -u)" -v "$PWD:$PWD" -w "$PWD" -v "$ADMIN:/etc/postroad" -e POSTROAD_CONFIG=/etc/postroad/contexts.yaml \
		--entrypoint postroadctl postroad "$@"
}
`

// The steps for git in docs/configuration.md run as they are printed, against a host that `init` has made.
func TestGitPage(t *testing.T) {
	if *image == "" {
		t.Skip("needs Docker and -image; `make test-all PART=compose` runs it")
	}
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/configuration.md"))
	_, section, _ := strings.Cut(page, "## Keep the configuration in git\n")
	var steps []string
	for _, m := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(section, -1) {
		steps = append(steps, m[1])
	}
	if len(steps) != 8 {
		t.Fatalf("the page has %d steps, and this test knows 8", len(steps))
	}
	start := steps[0]
	schema := steps[1]
	check := steps[2]
	viewer := steps[3]
	drift := steps[4]
	apply := steps[5]
	adopt := steps[6]
	discard := steps[7]
	repository := t.TempDir()
	t.Setenv("REPOSITORY", repository)
	startGitHost(t)
	run := func(code int, script string, parts ...string) {
		t.Helper()
		r := harness.Command(t, "", "bash", "-c", gitShell+script)
		if r.Code != code {
			t.Fatalf("%s\nexit code %d, want %d\n%s%s", script, r.Code, code, r.Stdout, r.Stderr)
		}
		harness.Has(t, r.Stdout+r.Stderr, parts...)
	}
	run(0, "git init -q; git config user.name Ada; git config user.email ada@example.test")
	run(0, start)
	run(1, `grep -iE 'revision|guid|password:|salt|privateKey|DKIMKey' config/postroad.yaml`)
	run(0, "postroadctl export | cmp - config/postroad.yaml")
	run(0, schema+"cat postroad.schema.json", "draft-07")
	run(0, check, "No errors")
	run(0, viewer)
	run(0, drift)

	const schedule = `printf 'kind: Schedule\nname: %s\nspec:\n  open: ["%s"]\n' `
	run(0, schedule+"night 'at night' > config/night.yaml")
	run(2, check, "/config/night.yaml: line 4: Schedule/night: open[0]")
	run(0, schedule+"night 'Mon-Fri 20:00-23:00' > config/night.yaml")
	run(0, check)
	run(1, drift, "Schedule/night")
	run(0, apply)
	run(0, drift)

	run(0, schedule+"night 'Mon-Fri 21:00-23:00' | postroadctl apply --overwrite -f -")
	run(1, drift, "21:00")
	run(4, apply, "--overwrite")
	run(0, discard)
	run(0, drift)

	run(0, "postroadctl delete Schedule night")
	run(1, drift, "Schedule/night")
	run(0, discard)
	run(0, "rm config/night.yaml\n"+apply, "Schedule/night deleted")
	run(0, drift)

	run(0, schedule+"day 'Mon-Fri 08:00-17:00' | postroadctl apply -f -")
	run(1, drift, "Schedule/day is in the cluster but not in the files")
	run(0, adopt)
	run(0, drift)
}

// startGitHost starts the host, and sets the variables of gitShell.
func startGitHost(t *testing.T) {
	name := fmt.Sprint("postroad-git-", os.Getpid())
	admin := t.TempDir()
	t.Setenv("IMAGE", *image)
	t.Setenv("NETWORK", name)
	t.Setenv("ADMIN", admin)
	docker := func(line string) harness.Result {
		t.Helper()
		return harness.Command(t, "", "docker", strings.Fields(line)...)
	}
	docker("network create --internal " + name).OK(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(docker("logs --tail 20 " + name).Stderr)
		}
		docker("rm -f -v " + name)
		docker("network rm " + name).OK(t)
	})
	docker(fmt.Sprintf("run -d --name %[1]s --network %[1]s --dns 127.0.0.1 --hostname mail.example.test --network-alias mail.example.test "+
		"-v /etc/postroad -v /var/lib/postroad -v /var/lib/postroad-etcd %[2]s init --foreground --domain example.test --hostname mail.example.test --admin ada",
		name, *image)).OK(t)
	harness.Eventually(t, 2*time.Minute, func() error {
		return harness.Contains(docker("exec "+name+" postroadctl get DKIMKey").Stdout, "example.test")
	})
	docker("cp " + name + ":/etc/postroad/. " + admin).OK(t)
	harness.Command(t, "", "bash", "-c", gitShell+"postroadctl context set ada@example --endpoint mail.example.test:6910").OK(t)
}
