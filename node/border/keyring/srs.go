package keyring

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/postroad/postroad/node/mail/srs"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// RotateSRS puts a new secret in front.
func (g *Keyring) RotateSRS(ctx context.Context, req *directoryv1.RotateSRSRequest) (*directoryv1.RotateSRSResponse, error) {
	objs, _, err := g.cfg.Directory.List(ctx, directory.KindSRS)
	if err != nil {
		return nil, err
	}
	if len(objs) == 0 {
		return nil, fmt.Errorf("an object of kind SRS was %w; apply one, see `postroadctl explain SRS`", directory.ErrNotFound)
	}
	s := objs[0].GetSrs()
	now := time.Now()
	last, err := time.Parse(time.RFC3339, s.GetRotated())
	if req.GetDropOld() {
		s.Secrets = nil
	} else if err == nil && now.Sub(last) > srs.Lifetime && len(s.Secrets) > 1 {
		s.Secrets = s.Secrets[:1] // what the others signed has expired
	}
	s.Secrets = append([]string{rand.Text()}, s.Secrets...)
	s.Rotated = now.UTC().Format(time.RFC3339)
	if _, _, _, err := g.cfg.Directory.Apply(ctx, objs, false); err != nil {
		return nil, err
	}
	return &directoryv1.RotateSRSResponse{OldSecrets: int32(len(s.Secrets) - 1)}, nil
}
