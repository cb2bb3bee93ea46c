package steward

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/safefile"
)

const volumeFile = volumeFolder + "/steward.json"

// volume is what a steward notes on its pod's volume. No key is ever stored there.
type volume struct {
	ID string `json:"id"`
	// Root names the CA of the organisation to which the volume belongs. It is empty on a new volume.
	Root trust.KeyID `json:"root"`
	// Restored is that of the roster under which the member got its data.
	Restored time.Time `json:"restored,omitzero"`
	// Departures counts how often the pod has left the organisation.
	Departures int `json:"departures,omitempty"`
}

func readVolume() (v volume, err error) {
	text, err := os.ReadFile(volumeFile)
	if errors.Is(err, fs.ErrNotExist) {
		return volume{ID: rand.Text()}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	if err != nil {
		return volume{}, fmt.Errorf("%s: %w", volumeFile, err)
	}
	return v, nil
}

func (s *steward) saveVolume(v volume) error {
	if v == s.volume {
		return nil
	}
	text, _ := json.Marshal(v) // nothing in it can fail
	if err := safefile.Write(volumeFile, text, 0o600); err != nil {
		return err
	}
	s.volume = v
	return nil
}

// enrol ties the volume to the organisation, and gives the pod its seat.
func (s *steward) enrol(ctx context.Context) error {
	v := s.volume
	if v.Root != "" && !s.charter.hasRoot(v.Root) {
		return fmt.Errorf("the volume %s belongs to another organisation than the Secret %s, and may hold its mail; "+
			"put the earlier Secret back, or rescue that mail and then delete the claim and the pod", s.claim(s.self), s.organizationSecret())
	}
	v.Root = trust.KeyOf(s.charter.ca.Certificate())
	// A volume that comes back has a member that was replaced meanwhile. Its data must not vote.
	known := s.charter.Seats[s.self]
	replaced := known.Vote != "" && known.Volume != v.ID
	if replaced || s.charter.Restored.After(v.Restored) {
		if err := s.member.setAside(); err != nil {
			return err
		}
		v.Restored = s.charter.Restored
	}
	if err := s.saveVolume(v); err != nil {
		return err
	}
	// The log of a member is read only before its start, which keeps the rounds cheap.
	hasData := s.member.process.runs() && known.Vote == voting || member.HasData(memberFolder)
	return s.update(ctx, func(r *roster) {
		earlier := r.Seats[s.self].Volume
		switch {
		case earlier == "" || earlier == v.ID:
		case s.leaving():
			r.noteLoss(s.deletedTooEarly(s.self), time.Now())
		case r.Remains[s.self].Uncopied > 0:
			r.noteLoss(s.describe(s.self, r.Remains[s.self])+" That volume is gone, so the mail without a second copy is lost.", time.Now())
		}
		r.enrol(s.self, v.ID, hasData, s.replicas)
	})
}
