package console

import (
	"io"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/budget"
)

// The sizes are in octets.
const (
	maxSignInForm = 16 << 10
	maxForm       = 4 << 20
	// formGrowth is what an octet of a form becomes: it is read, unescaped and shown again.
	formGrowth = 4
	// A value in YAML can be as short as the sign before it, and becomes a node in each of several trees.
	yamlValueCost, yamlGrowth = 600, 32
)

// strangersBody is all that a route can read of a body until its client has signed in.
type strangersBody struct {
	io.ReadCloser
	whole io.ReadCloser
}

// boundBody bounds the body of a request before any route sees it. If it refuses the request, it
// tells the client why. No form of the console is multipart, but FormValue would parse such a body
// with any method, into memory and temporary files.
func boundBody(w http.ResponseWriter, r *http.Request) (ok bool) {
	if strings.Contains(strings.ToLower(r.Header.Get("Content-Type")), "multipart/") {
		http.Error(w, "The console takes no multipart forms. Send the form as application/x-www-form-urlencoded.", http.StatusUnsupportedMediaType)
		return false
	}
	r.Body = strangersBody{http.MaxBytesReader(w, r.Body, maxSignInForm), r.Body}
	return true
}

// admitForm lets a person who has signed in send a large form, once its memory is claimed.
func (c *Console) admitForm(w http.ResponseWriter, r *http.Request, who string) (*budget.Claim, error) {
	size := r.ContentLength
	if size < 0 || size > maxForm {
		size = maxForm
	}
	if r.Method != http.MethodPost || size <= maxSignInForm {
		return c.cfg.Memory.Open(budget.SignedIn, who), nil
	}
	r.Body = http.MaxBytesReader(w, r.Body.(strangersBody).whole, maxForm)
	return c.cfg.Memory.Take(r.Context(), budget.SignedIn, who, formGrowth*size)
}

// expand claims the memory for what a field of the form becomes when it is decoded.
func (r *request) expand(octets int64) error {
	if most := r.memory.Most(); octets > most {
		return status.Errorf(codes.InvalidArgument,
			"The text would take more than %d MiB when it is read, which is a quarter of the node's memory. Apply it with 'postroadctl apply'.", most>>20)
	}
	if r.claim.Grow(octets) != nil {
		return status.Error(codes.Unavailable, "The node has no memory to spare for this text now. Try again in a minute.")
	}
	return nil
}

// yamlWeight estimates the memory that decoding a text takes.
func yamlWeight(text string) int64 {
	values := 0
	for _, sign := range []string{"\n", ",", ":", "- ", "? ", "[", "{"} {
		values += strings.Count(text, sign)
	}
	return int64(values*yamlValueCost + len(text)*yamlGrowth)
}
