package admin

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/postroad/postroad/node/observe/devices"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type deviceService struct {
	trackingv1.UnimplementedDeviceServiceServer
	s *Server
}

// GetDeviceRecords returns the records of this node.
func (d *deviceService) GetDeviceRecords(context.Context, *trackingv1.GetDeviceRecordsRequest) (*trackingv1.GetDeviceRecordsResponse, error) {
	return d.s.cfg.DeviceRecords(time.Now()), nil
}

// ListDevices joins this node's configuration with the records of all nodes.
func (d *deviceService) ListDevices(ctx context.Context, _ *trackingv1.ListDevicesRequest) (*trackingv1.ListDevicesResponse, error) {
	records, missing := all(ctx, d.s.peers,
		asking(trackingv1.NewDeviceServiceClient, trackingv1.DeviceServiceClient.GetDeviceRecords, &trackingv1.GetDeviceRecordsRequest{}))
	records[d.s.cfg.Node.Status().GetName()] = d.s.cfg.DeviceRecords(time.Now())
	return devices.List(d.s.cfg.Configuration(), records, missing, time.Now()), nil
}

// withDevices names the devices in the rows of top that begin with an IP address.
func (s *Server) withDevices(m *trackingv1.TopResponse) *trackingv1.TopResponse {
	for _, t := range m.GetTables() {
		if kind := t.GetKind(); kind != trackingv1.TopTableKind_TOP_TABLE_KIND_CLIENTS && kind != trackingv1.TopTableKind_TOP_TABLE_KIND_DEVICES {
			continue
		}
		for _, row := range t.GetRows() {
			address, _, _ := strings.Cut(row.GetName(), ": ")
			if ip, err := netip.ParseAddr(address); err == nil {
				d, _ := s.cfg.Configuration().DeviceAt(ip)
				row.Device = d.Name
			}
		}
	}
	return m
}
