package console

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// waysShown bounds the changed routes that the page of a drain lists.
const waysShown = 100

type drainPage struct {
	Name, Mode, Verb string
	// The form posts to Action, and leads back to Link.
	Action, Link string
	IsGroup      bool
	Change       string
	Warnings     []string
	Effects      view.Effects
	Bridgeheads  view.Table
	CutsOff      bool
	More         string
	NoReason     bool
}

func loadDrain(r *request) (*content, error) {
	link := nodeLink(r.PathValue("name"))
	return drainForm(r, "Server", link+"/drain", link)
}

func loadGroupDrain(r *request) (*content, error) {
	return drainForm(r, "RoutingGroup", groupDrainLink(r.PathValue("name")), "/nodes")
}

// drainForm shows what a drain or its end would do, and does it when the form comes with a reason.
func drainForm(r *request, kind, action, back string) (*content, error) {
	if _, err := oneOf(r, "mode", []string{"hard", "soft", "none"}); err != nil {
		return nil, err
	}
	name := r.PathValue("name")
	posted := r.Method == http.MethodPost
	req := &topologyv1.DrainRequest{Kind: kind, Name: name, Mode: cmp.Or(r.Form.Get("mode"), "hard"), By: r.who.Name,
		Reason: strings.TrimSpace(r.PostForm.Get("reason"))}
	req.DryRun = req.GetReason() == ""
	m, err := topologyv1.NewTopologyServiceClient(r.conn).Drain(r.Context(), req)
	if err != nil {
		return nil, err
	}
	if !req.GetDryRun() {
		return &content{redirect: back}, nil
	}
	p := drainPage{
		Name: name, Action: action, Link: back, IsGroup: kind == "RoutingGroup",
		Mode: req.GetMode(), Verb: "Drain", Change: view.Drained(m, false), Warnings: m.GetWarnings(), NoReason: posted,
	}
	if p.Mode == "none" {
		p.Verb = "Undrain"
	}
	if e := m.GetEffects(); e != nil {
		p.Effects = view.WhatIf(e)
		p.CutsOff = len(e.GetCutOff())+len(e.GetCutOffServers()) > 0
		p.Bridgeheads = view.NewTable("CONNECTOR", "END", "BRIDGEHEADS NOW", "THEN")
		for _, k := range e.GetTakeovers() {
			end := "sending"
			if k.GetRemote() {
				end = "receiving"
			}
			p.Bridgeheads.Add(k.GetConnector(), end, strings.Join(k.GetBefore(), ", "), strings.Join(k.GetAfter(), ", "))
		}
		ways := &p.Effects.Ways
		ways.Rows = ways.Rows[:min(len(ways.Rows), waysShown)]
		if more := int(e.GetMovedWays()+e.GetMovedSpaces()) - len(ways.Rows); more > 0 {
			p.More = syntax.CountOf(more, "more route changes.", "more routes change.")
		}
	}
	c := &content{title: p.Verb + " " + name, template: "nodes_drain", data: p, missing: silence(m.GetEffects().GetMissing())}
	if posted {
		c.status = http.StatusBadRequest
	}
	return c, nil
}
