//go:build integration

package pods

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// doctor leaves out the checks of the outside world, which this cluster lacks.
func doctor() []string {
	return []string{"doctor", "--check", "steward,no-issuer,mail-lost,ledger-unbalanced,etcd-down,etcd-member-down,node-silent,server-down,drained," +
		"cert-withdrawn,directory-refused,backup-overdue,backups-on-one-disk,ca-key-on-host,recovery-key-on-host"}
}

func (c *cluster) awaitHealth() {
	c.t.Helper()
	c.await(func() error {
		result := c.exec(0, "postroadctl", doctor()...)
		if strings.Contains(result.Stdout, "WARN") {
			return errors.New(result.Stdout)
		}
		return result.Err()
	})
}

func TestPodsFormOneOrganisationAndFollowTheValues(t *testing.T) {
	c := newCluster(t)
	c.setValues(object{"relayNetworks": []string{"192.0.2.0/24"}})
	c.scale(3)
	c.settle()
	c.awaitHealth()
	for n := range 3 {
		if err := c.offer(n); err == nil {
			t.Fatalf("%s relays for a client outside the relay networks", podName(n))
		}
	}
	harness.Must(t, filepath.WalkDir(c.volume(0), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".key" {
			t.Errorf("a key is on the volume: %s", path)
		}
		return err
	}))

	c.setValues(object{"relayNetworks": []string{"0.0.0.0/0"}})
	c.awaitCtl(doctor(), 1, "applying the values", "relayNetworks", "would let much of the Internet relay")

	c.setValues(nil, "{kind: Account, name: shop, spec: {passwordFile: /run/secrets/postroad/shop/password, sendAs: [shop@example.com]}}")
	c.settle()
	for n := range 3 {
		harness.Must(t, c.offer(n))
	}
	c.deliverAll()
	harness.Must(t, c.exec(1, "postroadctl", "delete", "Account", "shop").Says(4, "ConfigMap/relay"))

	harness.Must(t, c.exec(1, "postroadctl", "ca", "retire").Says(4, "root cannot be replaced"))

	c.setValues(nil) // a rollback
	c.settle()
	harness.Must(t, c.exec(2, "postroadctl", "get", "Account", "shop").Says(3))
	c.awaitHealth()
}

func TestMailSurvivesTheFirstVolumeAndAScaleDown(t *testing.T) {
	c := newCluster(t)
	c.scale(4)
	c.settle()
	founded := c.authority()
	c.fillQueues()

	c.loseVolume(0)
	c.settle()
	if c.authority() != founded {
		t.Fatal("the first pod has founded a second organisation")
	}

	c.scale(1)
	c.settle()
	c.deliverAll()

	c.scale(3) // on the old volumes
	c.settle()
	c.fillQueues()
	c.deliverAll()
	c.awaitCtl(doctor(), 0)
}

// After 3, 0 and 1 replicas, the first pod has neither a majority nor copies of all mail.
func TestPodsThatStoppedWithoutLeavingAreRecalled(t *testing.T) {
	c := newCluster(t)
	c.scale(3)
	c.settle()
	c.fillQueues()

	c.pause()
	c.scale(1)
	c.settle()
	if c.recalled < 2 {
		t.Errorf("%d pods were started once more, want 2", c.recalled)
	}
	c.deliverAll()
	c.awaitHealth()
}

// The returning pod has last seen mail on a volume that was lost while it was away.
func TestReturningPodReportsNoDeliveredMailAsLost(t *testing.T) {
	c := newCluster(t)
	c.scale(4)
	c.settle()
	c.fillQueues()
	time.Sleep(10 * time.Second) // two keep-alives, whose effect no command shows
	c.scale(3)
	c.settle()
	c.deliverAll()
	time.Sleep(10 * time.Second) // the same, so that the remaining pods forget that mail
	c.loseVolume(1)
	c.settle()

	c.scale(4)
	c.settle()
	c.awaitHealth()
}

func TestVolumeThatReturnsSendsNothingTwice(t *testing.T) {
	c := newCluster(t)
	c.scale(3)
	c.settle()
	c.fillQueues()

	old := c.loseVolume(2)
	c.scale(2)
	c.settle()
	c.deliverAll()

	harness.Must(t, os.Rename(old, c.volume(2)))
	c.scale(3)
	c.settle()
	c.await(func() error {
		c.exec(0, "postroadctl", "queue", "retry")
		result := c.exec(0, "postroadctl", "queue", "messages")
		if strings.Contains(result.Stdout, recipient) {
			return errors.New(result.Stdout)
		}
		return result.Err()
	})
	c.deliverAll()
	c.awaitCtl(doctor(), 0)
}

func TestOrganisationComesBackFromItsBackup(t *testing.T) {
	c := newCluster(t)
	c.scale(1)
	c.settle()
	founded := c.authority()
	backup := func() string { return field[string](c.api.get(backupSecret), "data", "backup.zip.age") }
	awaitBackupAfter := func(earlier string) {
		c.await(func() error {
			if backup() == earlier {
				return errors.New("the Secret has no newer backup")
			}
			return nil
		})
	}
	awaitBackupAfter("")
	earlier := backup()
	c.exec(0, "postroadctl", "patch", "Server", podName(0), "failureDomain=set-by-hand").OK(t)
	awaitBackupAfter(earlier)
	restored := func() {
		t.Helper()
		c.api.put(caConfigMap, object{"data": object{"ca.crt": "the CA of an earlier organisation"}})
		c.settle()
		c.awaitPublishedCA()
		if c.authority() != founded {
			t.Fatal("a second organisation was founded")
		}
		c.awaitCtl([]string{"get", "Server", podName(0), "-o", "yaml"}, 0, "set-by-hand")
		c.awaitCtl(doctor(), 0, "WARN", "restored from the backup")
		harness.Must(t, c.offer(0))
		c.deliverAll()
	}

	c.loseVolume(0)
	restored()

	// An empty cluster has only what the administrator has saved.
	key := field[string](c.api.get(organizationSecret), "data", "recovery.key")
	c.loseVolume(0)
	c.api.remove(organizationSecret)
	c.api.put(backupSecret, object{"data": object{"backup.zip.age": backup()}})
	c.await(func() error {
		return harness.Contains(c.pods[0].steward.Output(), "an organisation exists, but its Secret")
	})
	c.api.put(organizationSecret, object{"data": object{"recovery.key": key}})
	restored()
}

func TestTwoLostVolumesOfThree(t *testing.T) {
	c := newCluster(t)
	c.scale(3)
	c.settle()
	c.await(func() error {
		return harness.Contains(field[string](c.api.get(backupSecret), "metadata", "name"), "backup")
	})
	c.smartHostDown.Store(true)
	harness.Must(t, c.offer(2))

	c.loseVolume(0)
	c.loseVolume(1)
	c.settle()
	c.deliverAll()
	c.awaitCtl(doctor(), 0, "restored from the backup")
}

// Nobody has seen this pod empty, although its Server is gone.
func TestPodThatWasGivenUpStillHandsItsMailOver(t *testing.T) {
	c := newCluster(t)
	c.setValues(nil, `{kind: Organization, name: example, spec: {secondCopy: {mode: "off"}}}`)
	c.scale(4)
	c.settle()
	c.smartHostDown.Store(true)
	harness.Must(t, c.offer(3))

	c.kill(3)
	c.exec(0, "postroadctl", "node", "remove", podName(3), "--lost", "--yes", "--force").OK(t)
	c.scale(3)
	c.settle()
	c.deliverAll()
}

func TestFirstPodFoundsNothingBesideOlderVolumes(t *testing.T) {
	c := newCluster(t)
	c.api.put("persistentvolumeclaims/data-"+podName(0), object{"metadata": object{"creationTimestamp": "2030-02-01T00:00:00Z"}})
	c.api.put("persistentvolumeclaims/data-"+podName(1), object{"metadata": object{"creationTimestamp": "2030-01-01T00:00:00Z"}})
	c.scale(1)
	c.await(func() error {
		return harness.Contains(c.pods[0].steward.Output(), "an organisation exists, but its Secret")
	})
	if c.authority() != "" {
		t.Error("the first pod has made a CA")
	}
}
