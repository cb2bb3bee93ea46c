package webhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/node/httppost"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// minSecret is the least length of a key that Standard Webhooks allows, in octets.
const minSecret = 24

// readKeys returns the keys that can be read, and an error for the others. During a rotation, one missing file must not stop the events.
func readKeys(files []string) (keys [][]byte, err error) {
	for _, file := range files {
		text, failed := httppost.ReadSecret(file)
		encoded, marked := strings.CutPrefix(text, "whsec_")
		key, invalid := base64.StdEncoding.DecodeString(encoded)
		switch {
		case failed != nil:
			err = failed
		case !marked || invalid != nil || len(key) < minSecret:
			err = &httppost.Error{Text: fmt.Sprintf("%s does not hold whsec_ and at least %d bytes in base64", file, minSecret),
				Cure: `make a secret on any computer with echo "whsec_$(openssl rand -base64 32)", write it into the file, and give it to the receiver too`}
		default:
			keys = append(keys, key)
		}
	}
	if len(files) == 0 {
		err = &httppost.Error{Text: "the webhook has no secret", Cure: "name a file in secretFiles"}
	}
	return keys, err
}

func readURL(spec *directoryv1.Webhook) (*url.URL, error) {
	if spec.GetUrlFile() != "" {
		return httppost.ReadURL(spec.GetUrlFile())
	}
	if u, ok := httppost.ParseURL(spec.GetUrl()); ok {
		return u, nil
	}
	return nil, &httppost.Error{Text: "the URL is not valid", Cure: "correct the field url"}
}

// signed returns the header of one attempt.
func signed(keys [][]byte, id string, at time.Time, body []byte) http.Header {
	timestamp := strconv.FormatInt(at.Unix(), 10)
	signatures := make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	return http.Header{
		"Content-Type": {"application/json"}, "Webhook-Id": {id}, "Webhook-Timestamp": {timestamp}, "Webhook-Signature": {strings.Join(signatures, " ")},
	}
}

// rereadAfter is how long the content of a webhook's files is used. A change therefore needs no restart, and a busy webhook does
// not read its files for each event.
const rereadAfter = time.Second

// receiver is the address and the keys of a webhook, as its files had them at one time.
type receiver struct {
	url  *url.URL
	keys [][]byte
	read time.Time
}

// receiver reads the files, unless that has succeeded a moment ago.
func (w *settings) receiver() (*receiver, error) {
	if r := w.lastRead.Load(); r != nil && time.Since(r.read) < rereadAfter {
		return r, nil
	}
	to, err := readURL(w.Spec)
	if err != nil {
		return nil, err
	}
	keys, err := readKeys(w.Spec.GetSecretFiles())
	if len(keys) == 0 {
		return nil, err
	}
	r := &receiver{to, keys, time.Now()}
	w.lastRead.Store(r)
	return r, nil
}

// request makes one attempt.
func (c *Config) request(ctx context.Context, w *settings, id string, body []byte) error {
	r, err := w.receiver()
	if err != nil {
		return err
	}
	return c.Post(ctx, r.url, signed(r.keys, id, time.Now(), body), body)
}

// failureOf returns an error in the form that has a cure, or nil.
func failureOf(err error) *httppost.Error {
	if e, ok := errors.AsType[*httppost.Error](err); ok || err == nil {
		return e
	}
	return &httppost.Error{Text: err.Error(), Cure: "correct that; no restart is needed"}
}
