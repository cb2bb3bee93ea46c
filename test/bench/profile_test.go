//go:build integration

package bench

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var profiles = flag.String("profiles", "", "folder for a CPU profile of the node in each row; the figures suffer a little")

var profileSeconds = flag.Int("profile-seconds", 1, "length of each CPU profile, from the beginning of a round")

// asMeasured is why the organisations here are not strict.
const asMeasured = "the published figures were measured without strict mode"

// upFlags let the node serve profiles if they are wanted.
func upFlags() []string {
	if *profiles == "" {
		return nil
	}
	return []string{"--pprof"}
}

// profile asks the node for a CPU profile that begins now, and
// returns what waits for it. The last round's stays.
func (r relay) profile(b testing.TB) (wait func()) {
	if *profiles == "" || r.metrics == "" {
		return func() {}
	}
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", r.metrics, *profileSeconds)
	done := make(chan error, 1)
	go func() {
		done <- fetch(url, filepath.Join(*profiles, strings.ReplaceAll(b.Name(), "/", "-")+"-"+r.name+".pprof"))
	}()
	return func() {
		if err := <-done; err != nil {
			b.Error(err)
		}
	}
}

func fetch(url, file string) error {
	res, err := http.Get(url)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	all, err := io.ReadAll(res.Body)
	if err != nil {
		return err
	}
	return os.WriteFile(file, all, 0o600)
}
