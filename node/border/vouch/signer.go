package vouch

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/dkim"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Signer gives mail that leaves its DKIM signatures, by the keys that the directory has at that
// moment: a key that is revoked stops at once, also on open connections.
type Signer struct {
	config  func() *directory.Configuration
	signer  dkim.Signer
	results *prometheus.CounterVec
	log     *zap.Logger
}

// NewSigner registers its metrics with r, which may be nil.
func NewSigner(config func() *directory.Configuration, r prometheus.Registerer, log *zap.Logger) *Signer {
	return &Signer{config: config, log: log, results: promauto.With(r).NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_dkim_signing_total",
		Help: "Attempts to send a message to an outside host while a DKIM key is in use. The result says whether the message was signed, or why not.",
	}, []string{"result"})}
}

// ReversePath gives the sender for a host outside, and logs when it avoids vouching for the message.
func (s *Signer) ReversePath(hop mail.Hop, hello string, t *mail.Transaction) mail.Address {
	from, withheld := reversePath(s.config(), hop, hello, t)
	e := t.Envelope
	if withheld {
		s.log.Info("sender_not_vouched_for", zap.Stringer("id", e.ID), zap.Stringer("sender", e.From),
			zap.Stringer("sent_as", from), zap.String("results", e.Authentication))
	}
	return from
}

// errKeysWithheld makes mail wait that would otherwise leave unsigned.
var errKeysWithheld = errors.New("this server has no private DKIM keys, because no connector has it send to outside hosts; " +
	"set keepDkimKeys in its Server, or redirect the message to a connector")

// Sign returns the content with its signatures, if it gets any.
func (s *Signer) Sign(e *mail.Envelope, content mail.Content, converted bool) (mail.Content, error) {
	conf := s.config()
	if !conf.Signs() {
		return content, nil
	}
	if ours, err := maySign(conf, e, content); err != nil {
		return nil, err
	} else if !ours {
		s.results.WithLabelValues("stranger").Inc()
		return content, nil
	}
	m := dkim.Message{Content: content, Time: e.Received}
	if !converted {
		m.BodyHash = e.BodyHash
	}
	withheld := false
	content, result, err := s.signer.Sign(m, func(domain string) (keys []dkim.Key) {
		for _, k := range conf.SigningKeys(domain) {
			keys = append(keys, dkim.Key(k))
		}
		withheld = len(keys) == 0 && conf.SigningDomain(domain) != ""
		return keys
	})
	if withheld {
		return nil, errKeysWithheld
	}
	if err == nil {
		s.results.WithLabelValues(string(result)).Inc()
	}
	if result == dkim.NoKey || result == dkim.BadFrom {
		s.log.Info("dkim_not_signed", zap.Stringer("id", e.ID), zap.Stringer("sender", e.From), zap.String("reason", string(result)))
	}
	return content, err
}
