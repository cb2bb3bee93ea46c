package steward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
)

// rosterKey lies beside the two files of the CA and the recovery key.
const rosterKey = "roster.json"

// maxConflicts bounds the attempts of one change. Each conflict means that another change went through.
const maxConflicts = 10

// charter is the content of the organisation's Secret.
type charter struct {
	roster
	secret       kube.Secret
	organization string
	ca           *trust.Authority
}

// parseCharter returns nil for a Secret that is missing or has no CA yet.
func parseCharter(s *kube.Secret) (*charter, error) {
	if s == nil || len(s.Data[trust.AuthorityKey]) == 0 {
		return nil, nil
	}
	c := &charter{secret: *s}
	roots := trust.ParseCertificates(c.roots())
	if len(roots) == 0 || len(roots[0].Subject.Organization) != 1 {
		return nil, fmt.Errorf("%s of the Secret %s is no CA of Postroad; put the Secret back as it was", trust.AuthorityCert, s.Metadata.Name)
	}
	c.organization = roots[0].Subject.Organization[0]
	var err error
	c.ca, err = trust.ParseAuthority(c.organization, c.roots(), s.Data[trust.AuthorityKey])
	if err == nil {
		err = json.Unmarshal(s.Data[rosterKey], &c.roster)
	}
	if err != nil {
		return nil, fmt.Errorf("the Secret %s is damaged: %w; put it back as it was", s.Metadata.Name, err)
	}
	return c, nil
}

func (c *charter) roots() []byte { return c.secret.Data[trust.AuthorityCert] }

// hasRoot reports whether ca.crt has a root.
func (c *charter) hasRoot(key trust.KeyID) bool {
	var keys []trust.KeyID
	for _, root := range trust.ParseCertificates(c.roots()) {
		keys = append(keys, trust.KeyOf(root))
	}
	return slices.Contains(keys, key)
}

func recoveryKeyIn(s kube.Secret) (recovery.Key, error) {
	key, err := recovery.ParseKey(s.Data[recovery.KeyFile])
	if err != nil {
		return key, fmt.Errorf("%s of the Secret %s: %w", recovery.KeyFile, s.Metadata.Name, err)
	}
	return key, nil
}

func (r roster) encode() []byte {
	text, _ := json.Marshal(r) // nothing in it can fail
	return text
}

// update changes the roster. After a conflict it calls edit again, with the newer roster.
func (s *steward) update(ctx context.Context, edit func(*roster)) error {
	for range maxConflicts {
		next := s.charter.roster
		next.Seats = maps.Clone(next.Seats)
		next.Remains = maps.Clone(next.Remains)
		edit(&next)
		if bytes.Equal(next.encode(), s.charter.encode()) {
			return nil
		}
		secret := s.charter.secret
		secret.Data = maps.Clone(secret.Data)
		secret.Data[rosterKey] = next.encode()
		stored, err := s.kube.PutSecret(ctx, secret)
		conflict := errors.Is(err, kube.ErrConflict)
		if conflict {
			stored, err = s.kube.Secret(ctx, s.organizationSecret())
		}
		if err != nil {
			return err
		}
		if err := s.adopt(stored); err != nil || !conflict {
			return err
		}
	}
	return fmt.Errorf("others keep changing the Secret %s", s.organizationSecret())
}

// adopt makes a Secret the charter.
func (s *steward) adopt(secret *kube.Secret) error {
	c, err := parseCharter(secret)
	if err != nil {
		return err
	}
	if c == nil {
		return fmt.Errorf("the Secret %s has lost the CA; put it back as it was", s.organizationSecret())
	}
	s.charter = c
	return nil
}

// readCharter follows the Secret. Without one, the first pod begins an organisation if it is sure that there is none.
func (s *steward) readCharter(ctx context.Context) error {
	secret, err := s.kube.Secret(ctx, s.organizationSecret())
	switch {
	case err != nil:
		return err
	case secret == nil && s.charter != nil && s.replicas > 0:
		// The Secret was deleted from under a running organisation.
		again := s.charter.secret
		again.Metadata = s.secretMetadata(s.organizationSecret())
		secret, err = s.kube.PutSecret(ctx, again)
	case s.charter == nil && (secret == nil || len(secret.Data[trust.AuthorityKey]) == 0):
		secret, err = s.begin(ctx, secret)
	}
	if err != nil {
		return err
	}
	return s.adopt(secret)
}

// publishRoots keeps ca.crt in a ConfigMap, which applications can read without access to any key. The chart makes
// that ConfigMap, because the right to create one could not be limited to its name.
func (s *steward) publishRoots(ctx context.Context) error {
	roots := string(s.charter.roots())
	m, err := s.kube.ConfigMap(ctx, s.caConfigMap())
	switch {
	case err != nil:
		return err
	case m == nil:
		return fmt.Errorf("the ConfigMap %s does not exist", s.caConfigMap())
	case m.Data[trust.AuthorityCert] == roots:
		return nil
	}
	return s.kube.PatchConfigMap(ctx, s.caConfigMap(), kube.ConfigMap{Data: map[string]string{trust.AuthorityCert: roots}})
}

// secretMetadata has neither an owner nor the label of an instance, so that neither Helm nor Argo CD deletes the Secret.
func (s *steward) secretMetadata(name string) kube.Metadata {
	return kube.Metadata{Name: name, Labels: map[string]string{"app.kubernetes.io/name": "postroad", "app.kubernetes.io/managed-by": "postroad"}}
}
