package examine

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Complete is [doctor.Complete] with the cures that work where this node runs.
func Complete(codes []string, found []doctor.Finding, nodes ...string) []*doctorv1.Finding {
	return doctor.Complete(codes, doctor.At(container.Here(), found), nodes...)
}

// unapplied looks where init leaves its report, which is beside the CA file.
func (h Host) unapplied(context.Context) (found []doctor.Finding) {
	all, err := container.ReadUnapplied(filepath.Dir(h.TLS.CA))
	if err != nil {
		return []doctor.Finding{doctor.Undecided(doctor.ConfigNotApplied, "The report of `postroad init` cannot be read: "+err.Error())}
	}
	for _, u := range all {
		found = append(found, doctor.NotApplied(u.Source, u.Reason, u.Cure))
	}
	return found
}

func (h Host) spoolVolume(context.Context) []doctor.Finding {
	if !container.Inside() {
		return nil
	}
	if where := container.ReadMounts().Transient(filepath.Join(h.Data, "spool")); where != "" {
		return []doctor.Finding{doctor.TransientSpool(h.Data, where)}
	}
	return nil
}

// steward looks where a steward leaves its report, which is beside the CA file.
func (h Host) steward(context.Context) (found []doctor.Finding) {
	folder := filepath.Dir(h.TLS.CA)
	troubles, err := container.ReadTroubles(folder)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case !container.StewardRuns(folder):
		return []doctor.Finding{doctor.StewardDown()}
	case err != nil:
		return []doctor.Finding{doctor.Undecided(doctor.Steward, "The steward's report cannot be read: "+err.Error())}
	}
	for _, t := range troubles {
		if t.Past {
			found = append(found, doctor.StewardWarns(t.Text, t.Cure))
		} else {
			found = append(found, doctor.StewardFails(t.Text, t.Cure))
		}
	}
	return found
}
