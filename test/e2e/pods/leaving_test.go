//go:build integration

package pods

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// pause returns when all pods have stopped without leaving.
func (c *cluster) pause() {
	c.t.Helper()
	c.scale(0)
	c.await(func() error {
		if c.pods != [maxPods]*pod{} {
			return errors.New("pods still run")
		}
		return nil
	})
}

// failOn leaves one failed message on a pod.
func (c *cluster) failOn(n int) {
	c.t.Helper()
	c.smartHostRefuses.Store(true)
	harness.Must(c.t, c.offer(n))
	c.awaitCtl([]string{"queue", "messages", "failed", "--node", podName(n)}, 0, recipient)
	c.smartHostRefuses.Store(false)
}

func TestFailedMailFollowsAScaleDown(t *testing.T) {
	c := newCluster(t)
	c.scale(2)
	c.settle()
	c.failOn(1)

	c.scale(1)
	c.settle()
	c.exec(0, "postroadctl", "message", "resend", "--all", "--yes").OK(t)
	c.deliverAll()
	c.awaitHealth()
}

func TestDoctorNamesTheVolumeOfFailedMailThatStays(t *testing.T) {
	c := newCluster(t)
	c.scale(2)
	c.settle()
	c.failOn(1)
	records, _ := filepath.Glob(filepath.Join(c.volume(1), "node", "failed", "*.json"))
	if len(records) != 1 {
		t.Fatalf("the failed mail has the records %v", records)
	}
	harness.Must(t, os.WriteFile(records[0], []byte("damaged"), 0o600))

	c.scale(1)
	c.settle()
	c.awaitCtl(doctor(), 0, "WARN", "1 failed message", "data-relay-1")
}

func TestWithoutTheRightToCreatePodsDoctorSaysWhereMailWaits(t *testing.T) {
	c := newCluster(t)
	c.api.noPods.Store(true)
	c.scale(2)
	c.settle()
	c.fillQueues()
	c.pause()

	c.scale(1)
	c.awaitCtl([]string{"doctor", "--check", "steward", "-o", "json"}, 1,
		"the volume data-relay-1 waits until replicas is at least 2", "rbac.createPods")
	c.scale(2)
	c.settle()
	c.deliverAll()
	c.awaitHealth()
}

func TestMailWithoutCopiesIsNamedWhenItsVolumeIsLost(t *testing.T) {
	c := newCluster(t)
	c.scale(1)
	c.settle()
	c.await(func() error {
		return harness.Contains(field[string](c.api.get(backupSecret), "metadata", "name"), "backup")
	})
	c.smartHostDown.Store(true)
	harness.Must(t, c.offer(0))
	steward := c.pods[0].steward
	c.pause()
	const left = "relay-0 left 1 waiting message (1 without a second copy) on the volume data-relay-0"
	harness.Has(t, steward.Output(), left)

	c.api.remove("persistentvolumeclaims/data-" + podName(0))
	harness.Must(t, os.RemoveAll(c.volume(0)))
	c.scale(1)
	c.awaitCtl([]string{"doctor", "--check", "steward", "-o", "json"}, 0, left, "That volume is gone")
}
