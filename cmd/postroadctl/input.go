package main

import (
	"io"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/recovery"
)

const noInputInContainer = "standard input was empty; 'docker exec', 'docker run' and 'kubectl exec' pass input on only with -i, " +
	"as in 'docker exec -i CONTAINER postroadctl ...'"

// watchedInput notes that a command in a container has wanted input and got none. That is the only sign of a missing -i,
// whether the command reads a file, a password or the answer to a question.
type watchedInput struct {
	in          io.Reader
	read, ended bool
}

// watch returns the input for the commands. A terminal stays unwrapped, so that they can recognise it.
func (w *watchedInput) watch(in io.Reader) io.Reader {
	if !container.Inside() || recovery.IsTerminal(in) {
		return in
	}
	w.in = in
	return w
}

func (w *watchedInput) Read(p []byte) (int, error) {
	n, err := w.in.Read(p)
	w.read = w.read || n > 0
	w.ended = err == io.EOF
	return n, err
}

func (w *watchedInput) wasEmpty() bool { return w.ended && !w.read }
