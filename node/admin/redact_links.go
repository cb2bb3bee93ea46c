package admin

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/syntax"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// The reason of a link that is down or degraded quotes a host's reply to some message, and routing copies it into its
// own explanations. It is hidden in the answer, because link state and the route log have it as the host sent it.

// hideLinkReasons is the part of [hideContent] for the answers about links and routes.
func hideLinkReasons(answer proto.Message, known []string) {
	switch r := answer.(type) {
	case *linkstatev1.ListResponse, *linkstatev1.GetResponse, *linkstatev1.DiffResponse, *linkstatev1.WatchResponse, *linkstatev1.ValidateResponse,
		*topologyv1.ShowResponse, *topologyv1.HistoryResponse, *topologyv1.WhatIfResponse:
		envelope(nil).redactReasons(r)
	case *topologyv1.ExplainResponse, *probev1.DialogueResponse, *channelv1.ListChannelsResponse, *channelv1.TestChannelsResponse:
		envelope{}.add(known...).add(addressesIn(r)...).redactReasons(r)
	case *queuev1.ActResponse: // a redirect is refused if its connector is down
		for _, result := range r.GetResults() {
			refused := map[string]int64{}
			for why, messages := range result.GetRefused() {
				refused[syntax.Redact(why, nil)] += messages
			}
			result.Refused = refused
		}
	}
}

// quotesLinks reports whether a field of an answer about links or routes may contain such a reason.
func quotesLinks(field protoreflect.Name) bool {
	switch field {
	case "reason", "reasons", "whole_reason", "value_a", "value_b", "details", "triggers", "examples", "waits_for", "obstacles":
		return true
	}
	return false
}

// redactReasons first replaces the parts of an answer by copies, because the node may share its own.
func (e envelope) redactReasons(answer proto.Message) {
	if !answer.ProtoReflect().IsValid() { // the call has failed
		return
	}
	copied := proto.Clone(answer)
	proto.Reset(answer)
	proto.Merge(answer, copied)
	mapTexts(answer.ProtoReflect(), func(field protoreflect.Name, text string) string {
		if quotesLinks(field) {
			e.redact(&text)
		}
		return text
	})
}

// knownAddresses returns the addresses of a request and of the settings that its answer may name. An explanation would
// be useless without them, and every role may read the configuration.
func (s *Server) knownAddresses(req any) (known []string) {
	var sender string
	switch r := req.(type) {
	case *topologyv1.ExplainRequest:
		known, sender = addressesIn(r), r.GetSender()
	case *probev1.DialogueRequest:
		known = addressesIn(r)
	case *channelv1.ListChannelsRequest, *channelv1.TestChannelsRequest, *doctorv1.ExamineRequest:
	default:
		return nil
	}
	if s.cfg.Configuration == nil {
		return known
	}
	kinds := []string{directory.KindOrganization, directory.KindVirtualServer, directory.KindSMTPConnector, directory.KindMailRule, directory.KindChannel,
		directory.KindDirectorySource}
	for _, o := range s.cfg.Configuration().Objects() {
		if slices.Contains(kinds, directory.KindOf(o)) {
			known = append(known, addressesIn(o)...)
		}
		if domain := o.GetVirtualServer().GetOutbound().GetMasqueradeDomain(); domain != "" {
			known = append(known, sender[:strings.LastIndex(sender, "@")+1]+domain)
		}
	}
	return known
}

// addressesIn lists the addresses in the fields that are shown whole.
func addressesIn(m proto.Message) (addresses []string) {
	mapTexts(m.ProtoReflect(), func(field protoreflect.Name, text string) string {
		if !quotesLinks(field) {
			syntax.Redact(text, func(address string) bool {
				addresses = append(addresses, address)
				return true
			})
		}
		return text
	})
	return addresses
}

// mapTexts replaces each text of a message, except in maps. It writes only the texts that change, so it can read a shared message.
func mapTexts(m protoreflect.Message, replace func(field protoreflect.Name, text string) string) {
	for field, value := range m.Range {
		visit := func(v protoreflect.Value, set func(protoreflect.Value)) {
			switch old := v.Interface().(type) {
			case protoreflect.Message:
				mapTexts(old, replace)
			case string:
				if text := replace(field.Name(), old); text != old {
					set(protoreflect.ValueOfString(text))
				}
			}
		}
		if !field.IsList() {
			visit(value, func(v protoreflect.Value) { m.Set(field, v) })
			continue
		}
		for i := range value.List().Len() {
			visit(value.List().Get(i), func(v protoreflect.Value) { value.List().Set(i, v) })
		}
	}
}
