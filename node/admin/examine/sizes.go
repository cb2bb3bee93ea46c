package examine

import (
	"context"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/sizes"
)

func (w *world) sizeLimits(context.Context) []doctor.Finding {
	var all []doctor.SizeLimit
	var forgotten []doctor.Finding
	for _, e := range w.exits() {
		if e.Hop.Kind != mail.HopSmartHost {
			continue
		}
		l := doctor.SizeLimit{Object: e.Object.String(), Announced: w.Stages.AnnouncedSize(e.Hop)}
		if c, ok := w.conf.SMTPConnectorByGUID(e.Hop.Connector); ok {
			l.Configured = c.Spec.GetRestrictions().GetMaxMessageSize()
			if r, refused := w.Stages.Sizes.Refused(e.Hop.Connector); refused {
				l.Refused = r.Size
				l.Reply = r.Reply
				l.At = r.At
			} else if l.Configured == 0 {
				forgotten = append(forgotten, w.forgotten(doctor.SmartHostSize, l.Object, sizes.RefusalLasts)...)
			}
		}
		all = append(all, l)
	}
	return append(doctor.JudgeSizeLimits(all), forgotten...)
}
