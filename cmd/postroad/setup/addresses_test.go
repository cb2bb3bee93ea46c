package setup

import (
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// A container compares the objects of its stored answers with those in etcd before it follows a changed flag.
func TestAnswersOfAnOlderRelayCompleteNoAddresses(t *testing.T) {
	for isNew, want := range map[bool]int{true: 2, false: 0} {
		a := relayAnswers()
		a.CompletesAddresses = isNew
		objs, err := a.objects(organizationFile)
		noError(t, err)
		got := 0
		for _, o := range objs {
			if o.GetVirtualServer().GetCompleteAddresses() {
				got++
			}
		}
		if got != want {
			t.Errorf("new %t: %d virtual servers complete addresses, want %d", isNew, got, want)
		}
	}
}

func TestChangedFlagKeepsCompleteAddressesThatCameLater(t *testing.T) {
	f, d := newFollower(t)
	f.host.File = ""
	mx, err := d.Get(t.Context(), directory.KindVirtualServer, "mx")
	noError(t, err)
	mx = proto.CloneOf(mx)
	mx.GetVirtualServer().CompleteAddresses = true
	_, _, _, err = d.Apply(t.Context(), []*directoryv1.Object{mx}, false)
	noError(t, err)

	f.restart(t, Answers{RelayNetworks: "10.2.0.0/16"})
	d.relaysFor(t, "10.2.0.0/16")
	if mx, err = d.Get(t.Context(), directory.KindVirtualServer, "mx"); err != nil || !mx.GetVirtualServer().GetCompleteAddresses() {
		t.Errorf("mx is %v, %v", mx, err)
	}
}
