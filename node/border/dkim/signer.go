package dkim

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Result says whether a message was signed, or why not.
type Result string

// Results, as metrics name them.
const (
	Signed  Result = "signed"
	Reused  Result = "reused"   // signed, by what was made for another host or attempt
	NoKey   Result = "no_key"   // none signs for the domain in From
	BadFrom Result = "bad_from" // From does not name exactly one domain
)

// Message is what leaves the organisation, in its final form.
type Message struct {
	Content mail.Content
	// BodyHash is what a [Hasher] made of this very body; nil: the body is read for it.
	BodyHash []byte
	// Time is the signature's. It must be the same for each attempt.
	Time time.Time
}

// remembered is how many signatures a Signer keeps at least, and half of how many at most.
const remembered = 16 << 10

// Signer signs, and remembers its last signatures. The zero value is ready, and safe for many goroutines.
type Signer struct {
	readers sync.Pool

	mu         sync.Mutex
	young, old map[[sha256.Size]byte]*signature
}

type signature struct {
	key   *rsa.PublicKey
	once  sync.Once
	value []byte
	err   error
}

// Sign gives the content with a signature on top for each key of the domain in its From field, or
// as it is if there is none. It folds header lines that are too long for SMTP, or a later host
// would do so and break the signature.
func (s *Signer) Sign(m Message, keysOf func(domain string) []Key) (mail.Content, Result, error) {
	r, err := m.Content.Open()
	if err != nil {
		return nil, "", err
	}
	defer r.Close()
	buffered, _ := s.readers.Get().(*bufio.Reader)
	if buffered == nil {
		buffered = bufio.NewReaderSize(nil, header.LookAhead)
	}
	defer s.readers.Put(buffered)
	buffered.Reset(r)
	fields, body, err := header.Read(buffered)
	if err != nil {
		return nil, "", err
	}
	domain, ok := authorDomain(fields)
	if !ok {
		return m.Content, BadFrom, nil
	}
	keys := keysOf(domain)
	if len(keys) == 0 {
		return m.Content, NoKey, nil
	}
	if m.BodyHash == nil {
		h := NewHasher()
		if _, err := io.Copy(h, body); err != nil {
			return nil, "", err
		}
		m.BodyHash = h.Sum()
	}
	if fields.Fold() {
		if m.Content, err = header.Replace(m.Content, fields); err != nil {
			return nil, "", err
		}
	}
	out := signed{Content: m.Content}
	result := Signed
	c := cover(fields)
	for _, k := range keys {
		field, digest := c.begin(k, m.BodyHash, m.Time)
		sig, known := s.find(k, digest)
		if known {
			result = Reused
		}
		sig.once.Do(func() {
			_, hash := k.algorithm()
			sig.value, sig.err = k.Key.Sign(rand.Reader, digest[:], hash)
		})
		if sig.err != nil {
			return nil, "", fmt.Errorf("DKIM key %s of %s: %w", k.Selector, k.Domain, sig.err)
		}
		out.fields = append(out.fields, end(field, sig.value)...)
	}
	return out, result, nil
}

// authorDomain is the one domain that From names. With several, a reader may be shown another one
// than was signed for.
func authorDomain(fields header.Fields) (domain string, ok bool) {
	from := fields.Values("From")
	if len(from) != 1 {
		return "", false
	}
	domains := header.Domains(from[0])
	if len(domains) == 0 {
		return "", false
	}
	domain = mail.DomainKey(domains[0])
	for _, other := range domains[1:] {
		if mail.DomainKey(other) != domain {
			return "", false
		}
	}
	return domain, domain != ""
}

// find gives the place for the signature of a digest. Only those of RSA are worth keeping.
func (s *Signer) find(k Key, digest [sha256.Size]byte) (sig *signature, known bool) {
	public, ok := k.Key.Public().(*rsa.PublicKey)
	if !ok {
		return &signature{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if sig = s.young[digest]; sig == nil {
		sig = s.old[digest]
	}
	if known = sig != nil && sig.key.Equal(public); !known { // a selector may get another key
		sig = &signature{key: public}
	}
	if s.young == nil || len(s.young) >= remembered {
		s.old = s.young
		s.young = map[[sha256.Size]byte]*signature{}
	}
	s.young[digest] = sig
	return sig, known
}

// signed is a content with fields on top.
type signed struct {
	mail.Content
	fields []byte
}

func (s signed) Open() (io.ReadCloser, error) {
	r, err := s.Content.Open()
	if err != nil {
		return nil, err
	}
	return &signedReader{r, bytes.NewReader(s.fields)}, nil
}

func (s signed) Size() int64 { return int64(len(s.fields)) + s.Content.Size() }

// signedReader is not an io.MultiReader, which allocates 32 KiB for each copy.
type signedReader struct {
	io.ReadCloser
	fields *bytes.Reader
}

func (r *signedReader) Read(p []byte) (int, error) {
	if r.fields.Len() > 0 {
		return r.fields.Read(p)
	}
	return r.ReadCloser.Read(p)
}

func (r *signedReader) WriteTo(w io.Writer) (int64, error) {
	n, err := r.fields.WriteTo(w)
	if err != nil {
		return n, err
	}
	rest, err := io.Copy(w, r.ReadCloser)
	return n + rest, err
}
