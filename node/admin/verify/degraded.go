package verify

import (
	"slices"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// IsDegraded reports whether a link half works. A link on trial does not count, because it takes mail again.
func IsDegraded(d linkstatev1.Degradation) bool {
	return d != linkstatev1.Degradation_DEGRADATION_UNSPECIFIED && d != linkstatev1.Degradation_DEGRADATION_ON_TRIAL
}

// DegradationWord names the way in which a link half works, such as "lossy". It is empty for a sound link.
func DegradationWord(d linkstatev1.Degradation) string {
	switch {
	case d == linkstatev1.Degradation_DEGRADATION_UNSPECIFIED:
		return ""
	case d == linkstatev1.Degradation_DEGRADATION_ON_TRIAL:
		return "on trial"
	case linkstatev1.Degradation_name[int32(d)] == "": // Only a newer version knows this cause.
		return "other"
	}
	return word(d.String(), "DEGRADATION_")
}

// DegradedReason returns the measure of the first bridgehead at which a connector is degraded, such as "loses 30 % of packets".
func DegradedReason(k *topologyv1.Connector) string {
	i := slices.IndexFunc(k.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool { return IsDegraded(b.GetDegraded()) })
	if i < 0 {
		return ""
	}
	return k.GetBridgeheads()[i].GetReason()
}
