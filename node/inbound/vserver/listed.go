package vserver

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// listed asks a block list. As with blockLists, a list that fails or has every name lists nobody.
func (in *inspection) listed(r *restriction, d directoryv1.Defect) finding {
	p, name := in.listedPart(d)
	zone := ""
	if len(r.weighted.lists) > 0 {
		zone = in.outweighed(r)
	} else if listed, _ := in.ask(&r.zone, d, name); listed {
		zone = r.zone.zone
	}
	if zone == "" {
		return finding{}
	}
	text := cmp.Or(r.reply, "Service unavailable; "+p.class+" [{address}] blocked using {zone}")
	return refusing(reasonBlockList, 554, status(7, 1), strings.NewReplacer("{address}", p.name, "{zone}", zone).Replace(text))
}

// ask looks up the client's address for the defect listed-client, and otherwise the name.
func (in *inspection) ask(l *blockList, d directoryv1.Defect, name string) (listed bool, err error) {
	s := in.s
	if s.v.supposed != nil {
		return s.v.supposed.suppose(l, FactDNS), nil
	}
	question, discriminates := name+"."+l.zone, l.discriminatesNames
	if d == directoryv1.Defect_DEFECT_LISTED_CLIENT && s.client.ip.IsValid() {
		question, discriminates = l.question(s.client.ip), l.discriminates
	} else if !isHostName(name) || !isHostName(question) {
		return false, nil
	}
	if s.v.deps.Resolver == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(s.conn.Context(), defaultListTimeout)
	defer cancel()
	if listed, err = l.lists(ctx, s.v.deps.Resolver.Listed, question); listed {
		err = discriminates(ctx, s.v.deps.Resolver.Listed)
	}
	if err != nil {
		s.log.Warn("block_list_failed", zap.String("zone", l.zone), zap.Stringer("address", s.client.ip), zap.Error(err))
	}
	return listed && err == nil, err
}

// outweighed returns the heaviest list that has the client, if the sum of all weights reaches the threshold.
func (in *inspection) outweighed(r *restriction) (zone string) {
	s := in.s
	if !s.client.ip.IsValid() {
		return ""
	}
	if in.listings == nil {
		in.listings = map[*restriction]*listing{}
	}
	if in.listings[r] == nil {
		in.listings[r] = r.weighted.search(s.conn.Context(), s.v.deps.Resolver, s.client.ip, s.log)
	}
	<-in.listings[r].done
	sum, heaviest := 0, 0
	for _, l := range in.listings[r].hits {
		if l == nil {
			continue
		}
		if sum += l.weight; l.weight > heaviest {
			zone, heaviest = l.zone, l.weight
		}
	}
	if sum < r.threshold {
		return ""
	}
	return zone
}

// ifListed takes the action of a check for a client that is on its list. While an allow list fails,
// the refusals that it could have prevented are temporary.
func (in *inspection) ifListed(r *restriction) []finding {
	switch listed, err := in.ask(&r.zone, directoryv1.Defect_DEFECT_LISTED_CLIENT, ""); {
	case listed:
		return []finding{in.worded(r, r.action, reasonCheck)}
	case err != nil && !errors.Is(err, ErrListsEverybody) && r.action.Verb == access.OK:
		return []finding{in.client().refusal(450, status(7, 1), "Service unavailable").unsure(err, access.DeferIfReject)}
	}
	return nil
}

// listedPart returns the part that a defect is about, and the name to look up.
func (in *inspection) listedPart(d directoryv1.Defect) (p part, name string) {
	switch h := in.s.client.host; d {
	case directoryv1.Defect_DEFECT_LISTED_CLIENT:
		return part{"Client host", in.s.client.ip.String()}, ""
	case directoryv1.Defect_DEFECT_LISTED_CLIENT_NAME:
		name, _ = h.name()
		return part{"Client host", name}, name
	case directoryv1.Defect_DEFECT_LISTED_REVERSE_NAME:
		_, _ = h.name() // it finds the reverse name too
		return part{"Unverified Client host", h.reverse}, h.reverse
	case directoryv1.Defect_DEFECT_LISTED_HELO:
		return in.helo(), mail.DomainKey(in.helo().name)
	case directoryv1.Defect_DEFECT_LISTED_SENDER_DOMAIN:
		return in.sender(), mail.DomainKey(in.Envelope.From.Domain)
	}
	return in.recipient(), mail.DomainKey(in.Recipient.Domain)
}
