package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// relayDevicesAge is longer than [live], because every node sends the records of all its devices.
const relayDevicesAge = 10 * time.Second

// deviceNews is one kind of devices that need attention, with at most [refusedOnTop] of them.
type deviceNews struct {
	State state
	Link  string
	Rows  []deviceNote
}

type deviceNote struct {
	Name, Link, Detail string
	Reply              string // the last reply to a refused client
	Allow              string // the link of the form that allows a refused client
}

type relayDevices struct {
	news    []deviceNews
	refused []*trackingv1.RefusedClient
}

func (d relayDevices) refusedIn(period *trackingv1.TopResponse) []*trackingv1.RefusedClient {
	if period.GetTotals().GetRefused() == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.refused), func(c *trackingv1.RefusedClient) bool { return c.GetLastUnix() < period.GetSinceUnixMs()/1000 })
}

func askRelayDevices(r *request) (relayDevices, error) {
	m, err := r.devices()
	return relayDevices{[]deviceNews{refusedNews(m, r.now), silentNews(m, r.now)}, m.GetRefused()}, err
}

func refusedNews(m *trackingv1.ListDevicesResponse, now time.Time) deviceNews {
	refused := m.GetRefused()
	news := deviceNews{State: state{good, "No client on your networks was refused relay access in the last seven days"}}
	if len(refused) > 0 {
		news.State = state{warning, syntax.CountOf(int64(len(refused)), "client was", "clients were") + " refused in the last seven days"}
		news.Link = link("/devices", "list", "refused")
	} else if len(m.GetMissing()) > 0 {
		news.State = state{idle, "It is unknown whether clients were refused, because not all nodes have answered"}
	}
	for _, c := range refused[:min(len(refused), refusedOnTop)] {
		note := deviceNote{Name: cmp.Or(c.GetDevice(), c.GetAddress()), Link: link("/devices", "list", "refused", "q", c.GetAddress()),
			Detail: view.Ago(c.GetLastUnix(), now), Reply: c.GetReply()}
		if c.GetDevice() == "" && c.GetHello() != "" {
			note.Detail = "calls itself “" + c.GetHello() + "”, " + note.Detail
		}
		if c.GetAllowable() {
			note.Allow = link("/tasks/device", "address", c.GetAddress())
		}
		news.Rows = append(news.Rows, note)
	}
	return news
}

// silentNews puts the device first that has fallen silent last.
func silentNews(m *trackingv1.ListDevicesResponse, now time.Time) (news deviceNews) {
	named := &trackingv1.ListDevicesResponse{Devices: m.GetDevices()}
	silent := view.DevicesIn(named, "silent")
	slices.SortStableFunc(silent, func(a, b *trackingv1.Allowed) int {
		return cmp.Compare(b.GetSent().GetLastUnix(), a.GetSent().GetLastUnix())
	})
	doubtful := int64(len(m.GetDevices()))
	for _, d := range m.GetDevices() {
		if d.GetActivity() == trackingv1.Activity_ACTIVITY_ACTIVE {
			doubtful--
		}
	}
	switch {
	case len(silent) > 0:
		news.State = state{warning, syntax.CountOf(int64(len(silent)), "device has", "devices have") + " been silent for 90 days"}
		news.Link = link("/devices", "list", "silent")
	case len(m.GetDevices()) == 0:
		news.State = state{idle, "No named devices yet"}
	case doubtful > 0:
		news.State = state{idle, "It is unknown whether " + syntax.CountOf(doubtful, "device still sends", "devices still send") + " mail"}
		news.Link = "/devices"
	default:
		news.State = state{good, "Every named device has sent mail in the last 90 days"}
	}
	for _, d := range silent[:min(len(silent), refusedOnTop)] {
		news.Rows = append(news.Rows, deviceNote{Name: d.GetName(), Link: link("/devices", "list", "silent", "q", d.GetName()),
			Detail: "last mail: " + view.LastSent(d, now)})
	}
	return news
}
