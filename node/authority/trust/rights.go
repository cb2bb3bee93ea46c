package trust

import (
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
)

// Rights says who may make one call of the admin API. The zero value is a call that only reads:
// every administrator may make it, and every node except those with hashedRecipients.
type Rights struct {
	// Role opens the call to viewers and operators, or to operators alone. Without it, the only
	// people who may make the call are administrators. A call for operators counts as an action.
	Role Role
	// NeedsAdmin marks an action that requires the role admin over TCP.
	NeedsAdmin bool
	// HelpDesk also opens the call to the role helpdesk, for some requests. The node decides about an
	// action on queues, and a member of etcd about a change of the directory.
	HelpDesk bool
	// Forwardable lets a node ask for an action on behalf of its own caller.
	Forwardable bool
	// Harmless lets a node forward the call for a user of its socket without a
	// signature, even with signedOrders.
	Harmless bool
	// ReadsMail marks a call that returns the content of messages. A node may forward it only with
	// an administrator's signature, even without signedOrders.
	ReadsMail bool
	// WritesDirectory marks a call whose permit covers the request. Package judge says what a member
	// of etcd changes for a node that shows it.
	WritesDirectory bool
	// ReadsKeys makes etcd show a node with a permit for this call all secrets.
	ReadsKeys bool
	// Impersonal marks a call whose answer names no person, so a server with hashedRecipients
	// may make it.
	Impersonal bool
}

// Acts reports whether the call does more than read. Such a call is logged as a change, a node
// may make it only for somebody else, and a node never repeats it after a failure.
func (r Rights) Acts() bool { return r.NeedsAdmin || r.Role == RoleOperator }

// LeastRole returns the weakest role of a person who may make the call with any request.
func (r Rights) LeastRole() Role {
	if r.NeedsAdmin || r.Role == "" {
		return RoleAdmin
	}
	return r.Role
}

// Allows reports whether a person with that role may make the call.
func (r Rights) Allows(role Role) bool {
	return role.Includes(r.LeastRole()) || r.HelpDesk && role == RoleHelpDesk
}

// Includes reports whether r is the role of a person who may do all that other may. Neither
// of helpdesk and operator includes the other.
func (r Role) Includes(other Role) bool {
	if !r.IsPerson() || !other.IsPerson() {
		return false
	}
	return r == other || r == RoleAdmin || other == RoleViewer
}

// RightsOf returns the rights for a full gRPC method name. A method that is not known must be
// refused, so that a new call is never open merely because its row was forgotten.
func RightsOf(method string) (r Rights, known bool) {
	r, known = rights[method]
	return r, known
}

var rights = map[string]Rights{
	// Both calls also check that the caller is a node that serves the host name.
	acmev1.ACMEService_Fetch_FullMethodName:   {Impersonal: true},
	acmev1.ACMEService_Present_FullMethodName: {Impersonal: true},

	// The call refuses servers in the perimeter itself.
	auditv1.AuditService_ListRecords_FullMethodName: {Role: RoleViewer},
	auditv1.AuditService_RecordUser_FullMethodName:  {NeedsAdmin: true},

	channelv1.ChannelService_ListChannels_FullMethodName: {Role: RoleViewer},
	channelv1.ChannelService_TestChannels_FullMethodName: {Role: RoleOperator, Forwardable: true, Harmless: true},

	// The call refuses nodes itself.
	consolev1.ConsoleService_CreateLink_FullMethodName: {Role: RoleViewer},

	directoryv1.DirectoryService_Get_FullMethodName:                {Role: RoleViewer},
	directoryv1.DirectoryService_List_FullMethodName:               {Role: RoleViewer},
	directoryv1.DirectoryService_Log_FullMethodName:                {Role: RoleViewer},
	directoryv1.DirectoryService_Logged_FullMethodName:             {Role: RoleViewer},
	directoryv1.DirectoryService_Backup_FullMethodName:             {NeedsAdmin: true, ReadsKeys: true},
	directoryv1.DirectoryService_Accept_FullMethodName:             {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_Apply_FullMethodName:              {NeedsAdmin: true, HelpDesk: true, WritesDirectory: true},
	directoryv1.DirectoryService_ApplyAll_FullMethodName:           {NeedsAdmin: true, HelpDesk: true, WritesDirectory: true},
	directoryv1.DirectoryService_ApplyLabelled_FullMethodName:      {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_ApplyProvisionally_FullMethodName: {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_Confirm_FullMethodName:            {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_Delete_FullMethodName:             {NeedsAdmin: true, HelpDesk: true, WritesDirectory: true},
	directoryv1.DirectoryService_Import_FullMethodName:             {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_UseMembers_FullMethodName:         {NeedsAdmin: true},
	directoryv1.DirectoryService_RemoveMember_FullMethodName:       {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_RestartMember_FullMethodName:      {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_Restore_FullMethodName:            {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.DirectoryService_Undo_FullMethodName:               {NeedsAdmin: true, WritesDirectory: true},

	// The call refuses nodes itself, and tells only an administrator of files and of the addresses in clients' mail.
	directoryv1.DirectoryService_Review_FullMethodName: {Role: RoleViewer},

	directoryv1.KeyService_ListKeys_FullMethodName:   {Role: RoleViewer},
	directoryv1.KeyService_ChangeKeys_FullMethodName: {NeedsAdmin: true, WritesDirectory: true},
	directoryv1.KeyService_RotateSRS_FullMethodName:  {NeedsAdmin: true, WritesDirectory: true},

	// The root's signature on the escrow is what lets the node write it.
	directoryv1.RecoveryService_GetEscrow_FullMethodName:    {},
	directoryv1.RecoveryService_SetEscrow_FullMethodName:    {NeedsAdmin: true},
	directoryv1.RecoveryService_NewestBackup_FullMethodName: {},

	directoryv1.SourceService_ListSources_FullMethodName: {Role: RoleViewer},
	directoryv1.SourceService_SyncSource_FullMethodName:  {NeedsAdmin: true, Forwardable: true, WritesDirectory: true},

	doctorv1.DoctorService_Examine_FullMethodName: {Role: RoleViewer},
	doctorv1.DoctorService_MayStop_FullMethodName: {Role: RoleViewer},
	// The call also refuses a node that could not name the files in the configuration.
	doctorv1.DoctorService_CheckFiles_FullMethodName: {},

	handoverv1.HandoverService_HandOver_FullMethodName:     {NeedsAdmin: true, Forwardable: true},
	handoverv1.HandoverService_GetInventory_FullMethodName: {Role: RoleViewer, Impersonal: true},
	// The call refuses all callers but internal nodes.
	handoverv1.HandoverService_Fetch_FullMethodName: {},

	issuerv1.IssuerService_CreateToken_FullMethodName: {NeedsAdmin: true, Forwardable: true, Impersonal: true},
	issuerv1.IssuerService_PrepareKey_FullMethodName:  {NeedsAdmin: true, Forwardable: true, Impersonal: true},

	linkstatev1.LinkStateService_Diff_FullMethodName:     {Role: RoleViewer, Impersonal: true},
	linkstatev1.LinkStateService_Get_FullMethodName:      {Role: RoleViewer, Impersonal: true},
	linkstatev1.LinkStateService_List_FullMethodName:     {Role: RoleViewer, Impersonal: true},
	linkstatev1.LinkStateService_Validate_FullMethodName: {Role: RoleViewer, Impersonal: true},
	linkstatev1.LinkStateService_Watch_FullMethodName:    {Role: RoleViewer, Impersonal: true},

	logv1.LogService_FollowLog_FullMethodName:  {Role: RoleViewer},
	logv1.LogService_ListLevels_FullMethodName: {Role: RoleViewer},
	logv1.LogService_SetLevel_FullMethodName:   {NeedsAdmin: true, Forwardable: true},
	logv1.LogService_TraceSMTP_FullMethodName:  {NeedsAdmin: true, Forwardable: true},

	nodev1.NodeService_Ledger_FullMethodName:     {Role: RoleViewer},
	nodev1.NodeService_Objects_FullMethodName:    {Role: RoleViewer},
	nodev1.NodeService_Nodes_FullMethodName:      {Role: RoleViewer, Impersonal: true},
	nodev1.NodeService_Status_FullMethodName:     {Role: RoleViewer, Impersonal: true},
	nodev1.NodeService_AcceptLoss_FullMethodName: {NeedsAdmin: true, Forwardable: true},
	nodev1.NodeService_Restart_FullMethodName:    {NeedsAdmin: true, Forwardable: true},
	nodev1.NodeService_TakeOver_FullMethodName:   {NeedsAdmin: true, Forwardable: true},

	noticev1.NoticeService_ListSilences_FullMethodName: {Role: RoleViewer},
	noticev1.NoticeService_Silence_FullMethodName:      {Role: RoleOperator},
	// Both calls refuse all callers but nodes.
	noticev1.NoticeService_Share_FullMethodName: {},
	noticev1.NoticeService_Relay_FullMethodName: {},

	probev1.ProbeService_Sightings_FullMethodName: {Role: RoleViewer, Impersonal: true},
	probev1.ProbeService_Matrix_FullMethodName:    {Role: RoleOperator},
	probev1.ProbeService_Dialogue_FullMethodName:  {Role: RoleOperator, Forwardable: true},
	probev1.ProbeService_Send_FullMethodName:      {Role: RoleOperator, Forwardable: true, Harmless: true, Impersonal: true},

	// The caller chooses the sender of a real message.
	probev1.ProbeService_TestConnector_FullMethodName: {NeedsAdmin: true, Forwardable: true},

	queuev1.QueueService_List_FullMethodName:     {Role: RoleViewer},
	queuev1.QueueService_Messages_FullMethodName: {Role: RoleViewer},
	queuev1.QueueService_Shape_FullMethodName:    {Role: RoleViewer},
	queuev1.QueueService_Show_FullMethodName:     {Role: RoleViewer},
	queuev1.QueueService_Sample_FullMethodName:   {},
	queuev1.QueueService_Header_FullMethodName:   {NeedsAdmin: true, Forwardable: true, ReadsMail: true},
	queuev1.QueueService_Export_FullMethodName:   {NeedsAdmin: true, Forwardable: true, ReadsMail: true},
	queuev1.QueueService_Preview_FullMethodName:  {NeedsAdmin: true, Forwardable: true, ReadsMail: true},
	queuev1.QueueService_Act_FullMethodName:      {Role: RoleOperator, HelpDesk: true, Forwardable: true},
	queuev1.QueueService_Outbound_FullMethodName: {Role: RoleOperator, Forwardable: true},

	queuev1.QueueService_BlockClient_FullMethodName: {Role: RoleOperator, Forwardable: true},
	queuev1.QueueService_Retry_FullMethodName:       {Role: RoleOperator, Forwardable: true, Harmless: true},
	queuev1.QueueService_Quarantine_FullMethodName:  {Role: RoleOperator},
	queuev1.QueueService_Dequeue_FullMethodName:     {Role: RoleOperator, Impersonal: true}, // a node may also send it with passed_on

	topologyv1.TopologyService_Explain_FullMethodName: {Role: RoleViewer},
	topologyv1.TopologyService_History_FullMethodName: {Role: RoleViewer},
	topologyv1.TopologyService_Resolve_FullMethodName: {Role: RoleViewer},
	topologyv1.TopologyService_WhatIf_FullMethodName:  {Role: RoleViewer},
	topologyv1.TopologyService_Show_FullMethodName:    {Role: RoleViewer, Impersonal: true},
	topologyv1.TopologyService_Traffic_FullMethodName: {Role: RoleViewer, Impersonal: true},
	topologyv1.TopologyService_Drain_FullMethodName:   {NeedsAdmin: true, WritesDirectory: true},

	trackingv1.TrackingService_Find_FullMethodName:    {Role: RoleViewer},
	trackingv1.TrackingService_Follow_FullMethodName:  {Role: RoleViewer},
	trackingv1.TrackingService_Search_FullMethodName:  {Role: RoleViewer},
	trackingv1.TrackingService_Waiting_FullMethodName: {Role: RoleViewer},
	// The call refuses all callers but the nodes of the same routing group.
	trackingv1.TrackingService_Receipt_FullMethodName: {},

	trackingv1.TopService_Top_FullMethodName: {Role: RoleViewer},

	trackingv1.DeviceService_ListDevices_FullMethodName:      {Role: RoleViewer},
	trackingv1.DeviceService_ListAPIKeys_FullMethodName:      {Role: RoleViewer},
	trackingv1.DeviceService_GetDeviceRecords_FullMethodName: {Role: RoleViewer},

	trustv1.TrustService_List_FullMethodName:     {Role: RoleViewer},
	trustv1.TrustService_Holdings_FullMethodName: {Impersonal: true},
	trustv1.TrustService_Add_FullMethodName:      {NeedsAdmin: true, WritesDirectory: true},

	"/grpc.health.v1.Health/Check": {Role: RoleViewer, Impersonal: true},
	"/grpc.health.v1.Health/List":  {Role: RoleViewer, Impersonal: true},
	"/grpc.health.v1.Health/Watch": {Role: RoleViewer, Impersonal: true},

	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      {Role: RoleViewer},
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": {Role: RoleViewer},
}
