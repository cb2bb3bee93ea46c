package client

import trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"

// CannotSearchHops is the reason why the answer of a node to a search by TLS or connector is not used.
const CannotSearchHops = "its version cannot search by TLS or connector; upgrade the node"

// SearchesHops says whether a search has conditions that its answer confirms with the field filtered_hops.
func SearchesHops(req *trackingv1.SearchRequest) bool {
	return len(req.GetTls()) > 0 || req.GetConnector() != ""
}

// IgnoresHops says whether an answer comes from a node that does not know the search's conditions on hops.
func IgnoresHops(req *trackingv1.SearchRequest, resp *trackingv1.SearchResponse) bool {
	return SearchesHops(req) && !resp.GetFilteredHops()
}

// JoinsEvents says whether a search has conditions on a hop, and others that the arrival of the message may have to meet. No
// single event meets both, so only a summary can answer it.
func JoinsEvents(req *trackingv1.SearchRequest) bool {
	return SearchesHops(req) && req.GetText()+req.GetClient()+req.GetAccount()+req.GetSubject() != ""
}
