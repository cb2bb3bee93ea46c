package admin

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/observe/devices"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

type deviceService struct {
	trackingv1.UnimplementedDeviceServiceServer
	s *Server
}

// GetDeviceRecords returns the records of this node.
func (d *deviceService) GetDeviceRecords(ctx context.Context, req *trackingv1.GetDeviceRecordsRequest) (*trackingv1.GetDeviceRecordsResponse, error) {
	if req.GetOnlySessions() {
		return d.s.sessionsFor(ctx, req.GetOnlyClients())
	}
	records := d.s.cfg.DeviceRecords(time.Now())
	if req.GetOnlyApiKeys() {
		return &trackingv1.GetDeviceRecordsResponse{ApiKeys: records.GetApiKeys()}, nil
	}
	records.Blocks = d.s.cfg.Node.Blocks()
	return records, nil
}

// recordsOfAll returns the records of each node that answers, and the reasons of the others.
func (d *deviceService) recordsOfAll(ctx context.Context, req *trackingv1.GetDeviceRecordsRequest) (
	records map[string]*trackingv1.GetDeviceRecordsResponse, missing map[string]string,
) {
	records, missing = all(ctx, d.s.peers, asking(trackingv1.NewDeviceServiceClient, trackingv1.DeviceServiceClient.GetDeviceRecords, req))
	records[d.s.cfg.Node.Status().GetName()] = d.s.cfg.DeviceRecords(time.Now())
	return records, missing
}

// ListAPIKeys joins the keys in this node's configuration with the records of all nodes.
func (d *deviceService) ListAPIKeys(ctx context.Context, req *trackingv1.ListAPIKeysRequest) (*trackingv1.ListAPIKeysResponse, error) {
	conf := d.s.cfg.Configuration()
	accounts := conf.Accounts()
	if name := req.GetAccount(); name != "" {
		account, known := conf.Account(name)
		if !known {
			return nil, status.Errorf(codes.NotFound, "there is no Account named %q; `postroadctl get Account` lists the accounts", name)
		}
		accounts = []directory.Account{account}
	}
	records, missing := d.recordsOfAll(ctx, &trackingv1.GetDeviceRecordsRequest{OnlyApiKeys: true})
	return &trackingv1.ListAPIKeysResponse{Keys: devices.ListAPIKeys(accounts, records), Missing: missing}, nil
}

// ListDevices joins this node's configuration with the records of all nodes.
func (d *deviceService) ListDevices(ctx context.Context, _ *trackingv1.ListDevicesRequest) (*trackingv1.ListDevicesResponse, error) {
	records, missing := d.recordsOfAll(ctx, &trackingv1.GetDeviceRecordsRequest{})
	resp := devices.List(d.s.cfg.Configuration(), records, missing, time.Now())
	resp.Nodes, resp.Blocks = sortedNames(records), d.s.cfg.Node.Blocks()
	for _, r := range sortedByName(records) {
		resp.Blocks = append(resp.Blocks, r.GetBlocks()...)
	}
	return resp, nil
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
