package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestDevicesPage(t *testing.T) {
	now := time.Now().Unix()
	at := []string{"mx"}
	m := &trackingv1.ListDevicesResponse{
		Networks: []*trackingv1.Allowed{{Addresses: []string{"10.9.0.0/16"}, VirtualServers: at, Activity: trackingv1.Activity_ACTIVITY_SILENT}},
		Unnamed: []*trackingv1.Allowed{{Addresses: []string{"10.8.0.1"}, VirtualServers: at, Network: "10.8.0.0/16",
			Sent: &trackingv1.Sent{LastUnix: now, Hello: hostile, Needs: []string{"tls"}}}},
		Refused: []*trackingv1.RefusedClient{{Address: "10.7.0.1", LastUnix: now, VirtualServer: "mx", Hello: hostile, Sender: hostile, Allowable: true}},
		Missing: map[string]string{"oslo-1": "connection refused"}, OtherVirtualServers: at,
	}
	for i := range 60 {
		m.Devices = append(m.Devices, &trackingv1.Allowed{Name: fmt.Sprintf("scanner-%02d", i), Addresses: []string{fmt.Sprint("10.1.0.", i)}, VirtualServers: at})
	}
	r := newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, m))
	r.get(trust.RoleAdmin, "/devices").is(http.StatusOK).isInert().lacks("scanner-50").
		has("scanner-49", "oslo-1 did not answer", `name="name" value="device-10-7-0-1"`, `name="at" value="mx"`)
	r.get(trust.RoleOperator, "/devices").has("an administrator can allow it").lacks("/tasks/device")
	r.get(trust.RoleHelpDesk, "/devices").has("Only an administrator can allow it", "Add a device").lacks(`name="at"`) // mx is no relay for all devices
	r.get(trust.RoleViewer, "/devices?page=2").has("scanner-50", "Rows 51 to 60").lacks("scanner-49")
	r.get(trust.RoleViewer, "/devices?page=3").has("The list ends before this page")
	r.get(trust.RoleViewer, "/devices?q=10.1.0.4").has("scanner-04").lacks("scanner-40")
	r.get(trust.RoleViewer, "/devices?q=10.9.3.3").has("10.9.0.0/16")
	r.get(trust.RoleAdmin, "/devices?list=old-tls").has("10.8.0.1", "Give a name").lacks("scanner-00")
	r.get(trust.RoleAdmin, "/devices?list=unnamed").isInert()
	r.get(trust.RoleAdmin, "/devices?list=silent").has("10.9.0.0/16").lacks("scanner-00")
	r.get(trust.RoleViewer, "/devices?list=other").is(http.StatusBadRequest)
	r.get(trust.RoleAdmin, "/tasks/device?address=10.7.0.1").is(http.StatusOK).has(`value="device-10-7-0-1"`, `name="at" value="mx"`)
	r.get(trust.RoleOperator, "/tasks/device").is(http.StatusForbidden)
	r.get(trust.RoleViewer, "/devices").has("may send too: 10.9.0.0/16", "not known")
	m.Missing = nil
	newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, m)).get(trust.RoleViewer, "/devices").has(">no mail yet<").lacks("not known")
}

func TestDevicesPageShowsTheCuresForADistrustedCertificate(t *testing.T) {
	c := &trackingv1.RefusedClient{Address: "10.7.0.1", Count: 3, VirtualServer: "api", Device: "shop", Reply: hostile,
		Cure: "Let the application trust it.", CureCommand: "postroadctl patch"}
	m := &trackingv1.ListDevicesResponse{Refused: []*trackingv1.RefusedClient{c}}
	newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, m)).get(trust.RoleAdmin, "/devices?list=refused").isInert().
		has("10.7.0.1", "gave up each time", c.Cure, c.CureCommand+"</pre>").lacks("may not relay there", "Change the device")
}

// After `postroad init`, a mailbox server has only ports at which a member of etcd refuses the help desk's devices.
func TestTheHelpDeskIsOfferedOnlyVirtualServersForDevices(t *testing.T) {
	form := func(role trust.Role, byDefault ...string) reply {
		m := &trackingv1.ListDevicesResponse{DefaultVirtualServers: byDefault, OtherVirtualServers: []string{"port-25"}}
		return newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, m)).get(role, "/tasks/device").is(http.StatusOK)
	}
	form(trust.RoleHelpDesk).has("add a virtual server with the preset relay").lacks("port-25", "Review the change")
	form(trust.RoleHelpDesk, "printers").has("You have printers.", "Review the change").lacks("port-25")
	form(trust.RoleAdmin).has("You have port-25.", "Review the change")
}

func TestAPageThatHidesAnAddressSaysWhyOnce(t *testing.T) {
	refused := &trackingv1.RefusedClient{Address: "10.7.0.1", Reply: "550 5.7.1 Unable to relay for (hidden)"}
	r := newRig(t, newFake().
		set(trackingv1.DeviceService_ListDevices_FullMethodName, &trackingv1.ListDevicesResponse{Refused: []*trackingv1.RefusedClient{refused, refused}}).
		set(queuev1.QueueService_List_FullMethodName, &queuev1.ListResponse{Queues: []*queuev1.Queue{{Messages: 1, LastError: "451 not as (hidden)"}}}))
	for _, page := range []string{"/devices", "/queues"} {
		if n := strings.Count(r.await(trust.RoleOperator, page, "(hidden)").body, "only administrators may see"); n != 1 {
			t.Errorf("%s explains it %d times", page, n)
		}
	}
}

func TestAContainersOwnAddressIsNotOffered(t *testing.T) {
	now := time.Now().Unix()
	at := []string{"mx"}
	r := newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, &trackingv1.ListDevicesResponse{
		DefaultVirtualServers: at,
		Refused:               []*trackingv1.RefusedClient{{Address: "10.0.2.100", LastUnix: now, VirtualServer: "mx", OwnAddress: true}},
		Unnamed: []*trackingv1.Allowed{{Addresses: []string{"10.88.0.2"}, VirtualServers: at, Network: "10.0.0.0/8",
			Sent: &trackingv1.Sent{LastUnix: now, OwnAddress: true}}},
	}))
	r.get(trust.RoleAdmin, "/devices").has("Allowing it would let everybody relay").lacks(`name="address"`)
	r.get(trust.RoleAdmin, "/devices?list=unnamed").has("10.88.0.2").lacks("Give a name")
	for _, address := range []string{"10.0.2.100", "10.88.0.2/32"} {
		r.post(trust.RoleHelpDesk, "/tasks/device", url.Values{"name": {"scanner"}, "address": {address}}).has("Only an administrator can allow it")
	}
}

func TestTheFormForDevicesRefusesAFaultyMask(t *testing.T) {
	r := newRig(t, newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, &trackingv1.ListDevicesResponse{DefaultVirtualServers: []string{"mx"}}))
	r.post(trust.RoleAdmin, "/tasks/device", url.Values{"name": {"scanner"}, "address": {"10.77.1.5 255.255.255.0"}}).
		has("write 10.77.1.5 for the host alone, or 10.77.1.0/24 for the network")
}

func TestOnlyOperatorsBlockDevices(t *testing.T) {
	const call = queuev1.QueueService_BlockClient_FullMethodName
	f := newFake().set(trackingv1.DeviceService_ListDevices_FullMethodName, &trackingv1.ListDevicesResponse{
		Devices: []*trackingv1.Allowed{{Name: "printer"}, {Name: "shop"}}, Nodes: []string{"oslo-1", "paris-1"},
		Blocks: []*queuev1.ClientBlock{{Node: "paris-1", Name: "printer", By: "ada", Reason: hostile, Messages: 1221}},
	}).set(call, &queuev1.BlockClientResponse{Client: &queuev1.ClientBlock{Name: "shop", Account: "shop"},
		Results: []*queuev1.BlockClientResult{{Node: "paris-1", Messages: 7}}, Missing: map[string]string{"oslo-1": "connection refused"}})
	r := newRig(t, f)
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk} {
		r.get(role, "/devices").isInert().has("1,221", "ada", "printer is not blocked on oslo-1").lacks("/devices/block", "/devices/unblock")
		r.post(role, "/devices/unblock?name=printer", nil).is(http.StatusForbidden)
	}
	r.get(trust.RoleOperator, "/devices").has("/devices/unblock?name=printer", "/devices/block?name=shop")
	r.get(trust.RoleOperator, "/devices/block?name=shop").is(http.StatusOK).has("would be blocked on 1 of 2 nodes", "paris-1: 7 messages held")
	r.post(trust.RoleOperator, "/devices/block?name=shop", nil).is(http.StatusBadRequest).has("the reason is missing")
	r.post(trust.RoleOperator, "/devices/block?name=shop", url.Values{"reason": {"flood"}}).has("oslo-1 did not answer", "Not all nodes have made the change")
	for i, asked := range f.asked(call) {
		if req := asked.(*queuev1.BlockClientRequest); req.GetDryRun() != (i < 2) || !req.GetAllNodes() || req.GetUnblock() {
			t.Errorf("call %d: %v", i, req)
		}
	}
}
