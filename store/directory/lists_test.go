package directory

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// plainLists stand for nothing while they are empty, or must have an entry.
const plainLists = `
Account.apiKeys Account.principals BlockLists.exemptNetworks BlockLists.exemptRecipients BlockLists.lists Channel.to
Check.refuse Check.senderDomains Check.zones ConnectionControl.domains ConnectionControl.networks ConnectorSenderPolicy.allow Contact.copyTo Device.addresses
DirectorySource.attributes DirectorySource.bases DirectorySource.homeServers DirectorySource.urls DistributionGroup.members
FilterUse.unfilteredBindings ForeignConnector.addressSpaces ForeignConnector.bridgeheadVirtualServers ForeignConnector.bridgeheadWeights
ForeignConnector.milters LocalSender.sendAs MailRule.addresses MailRule.headers MessageFilter.senders Metadata.generated
Outbound.exemptDomains Outbound.sites ProtocolPolicy.proxyNetworks ProtocolPolicy.without ProtocolPolicy.xclientNetworks Provenance.edited
RateLimit.except Recipient.addresses RecipientFilter.refused RecipientPolicy.domains RecipientPolicy.retiredAddresses
RecipientPolicy.secondaryAddresses RecipientRestrictions.rejectFrom Restrictions.rejectFrom RoleHolders.groups RoleHolders.users
RoutingGroupConnector.bridgeheadVirtualServers RoutingGroupConnector.bridgeheadWeights Schedule.open SenderAuthentication.exemptNetworks
SenderPolicy.ownDomainsFrom Server.formerNames Server.localMilters Server.localSenders Server.publicAddresses ServerTLS.certificates ServerTLS.hiddenFrom
SMTPConnector.addressSpaces SMTPConnector.bridgeheadVirtualServers SMTPConnector.bridgeheadWeights SMTPConnector.connectedGroups
SMTPConnector.etrnNetworks SMTPConnector.milters SMTPConnector.smartHostWeights SMTPConnector.triggerAccounts SubmissionAPI.bindings
VirtualServer.checks VirtualServer.milters VirtualServer.rateLimits Webhook.secretFiles`

// fieldsOfObjects returns all fields of all kinds, as "Message.field".
func fieldsOfObjects() map[string]protoreflect.FieldDescriptor {
	all := map[string]protoreflect.FieldDescriptor{}
	var add func(protoreflect.MessageDescriptor)
	add = func(m protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			fd := m.Fields().Get(i)
			name := string(m.Name()) + "." + fd.JSONName()
			if all[name] == nil {
				all[name] = fd
				if fd.Message() != nil {
					add(fd.Message())
				}
			}
		}
	}
	add((&Object{}).ProtoReflect().Descriptor())
	return all
}

func TestEveryListSaysWhatItMeansWhenEmpty(t *testing.T) {
	fields := fieldsOfObjects()
	plain := strings.Fields(plainLists)
	for name, fd := range fields {
		_, hasDefault := listDefaults()[name]
		if fd.IsList() && hasDefault == slices.Contains(plain, name) {
			t.Errorf("%s must be either in listDefaults, if it stands for a default or for \"all\" while it is empty, or in plainLists", name)
		}
	}
	for name := range listDefaults() {
		plain = append(plain, name)
	}
	for _, name := range plain {
		if fd := fields[name]; fd == nil || !fd.IsList() {
			t.Errorf("%s is no list of the schema", name)
		}
	}
}

func TestEverySizeSaysWhetherItLimitsMessages(t *testing.T) {
	const judged = `Organization.maxMessageSize InboundLimits.maxMessageSize InboundLimits.maxSessionSize InboundLimits.maxHeaderSize
		Restrictions.maxMessageSize RoutingGroupConnector.oversizeThreshold SMTPConnector.oversizeThreshold ForeignConnector.oversizeThreshold
		RecipientRestrictions.maxReceiveSize RecipientRestrictions.maxSendSize Quota.size`
	const ofDisks = ` Tracking.maxSize ProtocolLog.maxSize BackPressure.diskSizeMedium BackPressure.diskSizeHigh`
	for name, fd := range fieldsOfObjects() {
		isSize := fd.Kind() == protoreflect.Int64Kind && strings.Contains(string(fd.Name()), "size")
		if isSize && !slices.Contains(strings.Fields(judged+ofDisks), name) {
			t.Errorf("%s is new; if it limits messages, add it to smallLimits, and in any case to this test", name)
		}
	}
}
