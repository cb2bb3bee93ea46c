//go:build integration

package pods

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var keep = flag.String("keep", "", "first keep the volume and the resources of a pod of this version, as ../upgrade/testdata/pods/NAME.tar.gz")

const (
	keptPods      = "../upgrade/testdata/pods"
	keptResources = "resources.json"
)

// patientListener takes the relay network. Its mail gets older for ever, and must not be given up.
const patientListener = `{kind: VirtualServer, name: mx, spec: {routingGroup: office, relay: {networks: [%s]}, retry: {delayNotice: 800000h, expiration: 876000h}}}`

// keptDevice takes the note. A patch changes its owner.
const keptDevice = `{kind: Device, name: scanner, spec: {addresses: [10.99.0.7], owner: Facilities, note: %s}}`

// keepPod founds an organisation of one pod, leaves mail waiting, and packs the volume and all that Kubernetes has stored.
func keepPod(t *testing.T, archive string) {
	c := newCluster(t)
	c.setValues(nil, fmt.Sprintf(patientListener, c.world.Addr), fmt.Sprintf(keptDevice, "upstairs"))
	c.scale(1)
	c.settle()
	c.await(func() error {
		if c.api.get(backupSecret) == nil {
			return errors.New("no Secret has a backup")
		}
		return nil
	})
	// Only etcd has this change for sure, so it shows that the member's data was read.
	c.exec(0, "postroadctl", "patch", "Server", podName(0), "failureDomain=set-by-hand", "--reason", "fixture").OK(t)
	c.exec(0, "postroadctl", "patch", "Device", "scanner", "owner=Reception", "--detach").OK(t)
	c.smartHostDown.Store(true)
	harness.Must(t, c.offer(0))
	c.awaitCtl([]string{"queue", "messages"}, 0, recipient)

	c.stop(0)
	harness.Eventually(t, 3*time.Minute, func() error {
		if p := c.pods[0]; !p.steward.Ended() || !p.node.Ended() {
			return errors.New("the pod has not stopped")
		}
		return nil
	})
	c.kill(0)
	text, err := json.MarshalIndent(c.api.objects, "", " ")
	harness.Must(t, err)
	c.write(keptResources, string(text)+"\n")
	harness.Command(t, "", "tar", "--sort=name", "--numeric-owner", "--sparse", "--hole-detection=raw", "--exclude=*.tmp", "-czf", archive,
		"-C", c.dir, keptResources, filepath.Base(c.volume(0))).OK(t)
}

// A pod of this version takes over the Secrets, the roster and the volume of a release, and restores and founds nothing.
func TestPodsOfReleases(t *testing.T) {
	t.Parallel()
	if *keep != "" {
		t.Run("keep", func(t *testing.T) { // the group ends only after its parallel test
			t.Run(*keep, func(t *testing.T) { keepPod(t, filepath.Join(keptPods, *keep+".tar.gz")) })
		})
	}
	archives, _ := filepath.Glob(keptPods + "/*.tar.gz")
	if len(archives) == 0 {
		t.Fatal("no pod of a release in", keptPods)
	}
	for _, archive := range archives {
		isOf060 := filepath.Base(archive) == "v0.6.0.tar.gz"
		isBefore080 := isOf060 || filepath.Base(archive) == "v0.7.0.tar.gz"
		isBefore090 := isBefore080 || filepath.Base(archive) == "v0.8.0.tar.gz"
		t.Run(filepath.Base(archive), func(t *testing.T) {
			c := unpack(t, archive)
			founded := c.authority()
			c.accepted = []string{"letter-0@example.com"}

			c.scale(1)
			c.settle()
			c.awaitCtl([]string{"directory", "log"}, 0, "fixture")
			c.awaitHealth()
			if c.authority() != founded {
				t.Fatal("a second organisation was founded")
			}
			c.awaitPublishedCA()
			c.deliverAll()

			c.setValues(nil, "{kind: Account, name: shop, spec: {passwordFile: /run/secrets/postroad/shop/password, sendAs: [shop@example.com]}}")
			c.settle()
			c.exec(0, "postroadctl", "get", "Account", "shop").OK(t)
			harness.Must(t, c.offer(0))
			c.deliverAll()

			// A release keeps the defaults with which it was installed.
			lacking := map[string]bool{"reserveQuota: true": isOf060, "completeAddresses: true": isOf060, "forwarding: true": isBefore080, "00-postmaster": isBefore090}
			for setting, lacks := range lacking {
				if lacks {
					setting = "!" + setting
				}
				c.awaitCtl([]string{"export"}, 0, setting)
			}
		})
		if !isOf060 {
			t.Run(filepath.Base(archive)+"-without-volume", func(t *testing.T) { namesLostMail(unpack(t, archive)) })
		}
		if !isBefore080 {
			t.Run(filepath.Base(archive)+"-with-new-values", func(t *testing.T) { keepsPatch(unpack(t, archive)) })
		}
	}
}

// unpack returns a cluster with the volume and the resources of an archive, and without a running pod.
func unpack(t *testing.T, archive string) *cluster {
	c := newCluster(t)
	harness.Command(t, "", "tar", "--numeric-owner", "-xzf", archive, "-C", c.dir).OK(t)
	var resources map[string]object
	harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, c.path(keptResources))), &resources))
	for name, o := range resources {
		c.api.put(name, o)
	}
	return c
}

// keepsPatch changes the values together with the version. Only the release's digests in the roster tell which field has changed.
func keepsPatch(c *cluster) {
	c.setValues(nil, fmt.Sprintf(patientListener, c.world.Addr), fmt.Sprintf(keptDevice, "downstairs"))
	c.scale(1)
	c.awaitCtl([]string{"get", "Device", "scanner", "-o", "yaml"}, 0, "note: downstairs", "owner: Reception")
}

// namesLostMail loses the volume. The roster says which mail the release's pod has left there.
func namesLostMail(c *cluster) {
	c.api.remove("persistentvolumeclaims/data-" + podName(0))
	harness.Must(c.t, os.RemoveAll(c.volume(0)))
	c.scale(1)
	c.awaitCtl([]string{"doctor", "--check", "steward", "-o", "json"}, 0, "left 1 waiting message (1 without a second copy)", "That volume is gone")
}
