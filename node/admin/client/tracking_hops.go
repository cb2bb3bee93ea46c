package client

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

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

// CheckTLSLevels returns an error for the first word that is no level of TLS.
func CheckTLSLevels(words []string) error {
	levels := []string{mail.LevelNone, mail.LevelEncrypted, mail.LevelVerified, mail.LevelLocal, mail.LevelUnknown}
	for _, word := range words {
		if !slices.Contains(levels, word) {
			return fmt.Errorf("%q must be one of none, encrypted, verified, local and unknown", word)
		}
	}
	return nil
}

// ParseTLSLevels reads levels of TLS that are separated by commas.
func ParseTLSLevels(text string) ([]string, error) {
	if text == "" {
		return nil, nil
	}
	levels := strings.Split(strings.ToLower(strings.ReplaceAll(text, " ", "")), ",")
	return levels, CheckTLSLevels(levels)
}
