package setup

import (
	"context"
	"strings"
	"testing"

	"github.com/postroad/postroad/cmd/postroad/setup/setuptest"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

func TestCasesOfContainersAndPods(t *testing.T) {
	setuptest.Run(t, func(t *testing.T, d *etcd.Directory) setuptest.Start {
		h := newContainer(t)
		f := &follower{host: h, open: func(context.Context) (store, error) { return unclosed{d}, nil }}
		return func(networks, objects string) string {
			var log strings.Builder
			h.Out = &log
			putFile(t, h.File, objects)
			given := relayAnswers()
			given.SmartHost = "192.0.2.1"
			given.RelayNetworks = networks
			if f.progress.Init == nil {
				a := given
				noError(t, new(prompter).complete(t.Context(), &a))
				a.takeNewDefaults()
				f.progress.Init = &a
				objs, err := newFounder(h).firstObjects(a)
				noError(t, err)
				noError(t, newFounder(h).storeFirst(t.Context(), unclosed{d}, a, objs))
			}
			f.restart(t, given)
			reports(t, h, "")
			noError(t, f.applyFile(t.Context(), unclosed{d}, h.followed().Read()))
			return log.String()
		}
	})
}

// Holder finds nobody, because the relays of these tests have no recipients.
func (*memory) Holder(context.Context, string) (*directory.Object, error) {
	return nil, directory.ErrNotFound
}
