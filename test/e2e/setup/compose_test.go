//go:build integration

package setup

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var image = flag.String("image", "", "the image of `make image` for TestCompose, which needs Docker")

// The containers reach nothing but each other, and take no port of this machine.
const enclosed = `networks: {default: {internal: true}}
services:
  paris-1: {dns: 127.0.0.1}
  berlin-1: {dns: 127.0.0.1}
  oslo-1: {dns: 127.0.0.1}
`

// composeProgram returns the command of Compose, which was a program of its own in version 1.
func composeProgram(t *testing.T) []string {
	if exec.Command("docker", "compose", "version").Run() != nil {
		return []string{harness.Program(t, "docker-compose")}
	}
	return []string{"docker", "compose"}
}

// The Compose file makes three sites, and starts the same organisation again from its volumes.
func TestCompose(t *testing.T) {
	if *image == "" {
		t.Skip("needs Docker and -image; `make test-all PART=compose` runs it")
	}
	t.Setenv("POSTROAD_IMAGE", *image)
	override := harness.TempFile(t, enclosed)
	program := append(composeProgram(t), "-p", fmt.Sprint("postroad-test-", os.Getpid()), "-f", filepath.Join(harness.Root(t), "deploy/docker/compose.yaml"), "-f", override)
	compose := func(line string) harness.Result {
		t.Helper()
		return harness.Command(t, "", program[0], append(program[1:len(program):len(program)], strings.Fields(line)...)...)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(compose("logs --tail 40").Stdout)
		}
		compose("down -v").OK(t)
	})
	up := func() string {
		t.Helper()
		compose("up -d").OK(t)
		harness.Eventually(t, 2*time.Minute, func() error {
			r := compose("exec -T paris-1 postroadctl node list")
			if r.Code != 0 || strings.Count(r.Stdout, " connected ") != 3 || strings.Count(r.Stdout, " follower ") != 2 {
				return fmt.Errorf("%s%s", r.Stdout, r.Stderr)
			}
			return nil
		})
		compose("exec -T paris-1 postroadctl probe --wait 2m").OK(t)
		harness.Shows(t, 2*time.Minute, func() string { return compose("logs paris-1").Stdout }, "Applied /etc/postroad/organization.yaml")
		compose("exec -T paris-1 postroadctl get Recipient grace").OK(t)
		return compose("exec -T paris-1 postroadctl directory log").OK(t).Stdout
	}
	before := up()
	compose("down").OK(t)
	if after := up(); after != before {
		t.Errorf("the second start has changed the configuration:\n%s\nwas:\n%s", after, before)
	}
}
