package setup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// askProviderSecret takes the secret itself or the path of its file. No answer is echoed or repeated, because any may be the secret.
func (p prompter) askProviderSecret(ctx context.Context, terminal *bufio.Scanner, a *Answers) error {
	q := a.secretQuestion()
	for {
		answer, err := p.readHidden(ctx, terminal, q)
		if err != nil {
			return err
		}
		path := inHome(strings.Trim(answer, `'"`)) // A terminal puts quotes around a file that is dragged into it.
		var refusal error
		switch {
		case answer == "":
			refusal = errors.New("a value is required: the secret, or the path of its file")
		case !spansLines(answer) && exists(path):
			if *q.value, refusal = a.readSecret(path); refusal != nil {
				refusal = fmt.Errorf("the path %w", refusal)
			}
		case !spansLines(answer) && resemblesPath(path):
			refusal = errors.New("the answer looks like a path, but no such file can be found; correct it, or write a secret of that form into a file")
		default:
			if refusal, err = p.takePasted(ctx, terminal, a, answer); err != nil {
				return err
			}
		}
		if refusal == nil {
			return nil
		}
		p.say("  %v", refusal)
	}
}

// maxPasted is far above a certificate with its chain and key.
const maxPasted = 64 << 10

// takePasted asks before it takes one line for the secret, because that line may be the mistyped name of a file.
func (p prompter) takePasted(ctx context.Context, terminal *bufio.Scanner, a *Answers, text string) (refusal, err error) {
	kind, refusal := a.kindOf([]byte(text))
	switch {
	case refusal != nil:
		return fmt.Errorf("the pasted text %w", refusal), nil
	case len(text) > maxPasted:
		return errors.New("the pasted text is too large for a secret"), nil
	case kind == secretPassword && syntax.Stray(text) != "":
		return errors.New("the pasted text has an invisible or unusual character; copy it again, or write it into a file"), nil
	case kind == secretPassword:
		var confirmed string
		q := question{flag: secretFlag, value: &confirmed, text: "No file has that name. Was it the secret itself?", usual: func() string { return "yes" }, check: yesOrEmpty}
		if err := p.ask(ctx, terminal, q); err != nil || confirmed == "" {
			return errors.New("the answer was not accepted"), err
		}
	}
	a.SecretKind = kind
	a.providerSecret = text + "\n"
	return nil, nil
}

// readHidden reads an answer without an echo. It reads a key to its end, or else the key's lines would answer the next questions.
func (p prompter) readHidden(ctx context.Context, terminal *bufio.Scanner, q question) (string, error) {
	restore, err := p.hideInput()
	if err != nil {
		return "", err
	}
	defer restore()
	fmt.Fprintf(p.out, "%s (your answer is not shown): ", q.text)
	line, err := readLine(ctx, terminal, q)
	p.say("")
	answer := strings.TrimSpace(line)
	if err != nil || !spansLines(answer) {
		return answer, err
	}
	p.say("  End the pasted text with an empty line.")
	for {
		if line, err = readLine(ctx, terminal, q); err != nil || strings.TrimSpace(line) == "" {
			return answer, err
		}
		if len(answer) <= maxPasted {
			answer += "\n" + line
		}
	}
}

// spansLines recognises the start of a key in JSON, of PEM, and of PEM that OpenSSL has made from PKCS #12.
func spansLines(answer string) bool {
	first, _, _ := strings.Cut(answer, "\n")
	return first == "{" || strings.HasPrefix(first, "-----BEGIN ") || first == "Bag Attributes"
}

// resemblesPath is false of the secrets that providers make, although Amazon's have slashes, and Microsoft's have dots and tildes.
func resemblesPath(s string) bool {
	begins := slices.ContainsFunc([]string{"/", "./", "../", "~/"}, func(start string) bool { return strings.HasPrefix(s, start) })
	ends := slices.Contains([]string{".secret", ".txt", ".json", ".pem", ".key", ".crt"}, filepath.Ext(s))
	return begins || ends || looksLikePath(s)
}

// inHome replaces a leading ~/ as a shell does. Under sudo, the file may be in the home of either user.
func inHome(path string) string {
	rest, ok := strings.CutPrefix(path, "~/")
	if !ok {
		return path
	}
	if caller, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil && exists(filepath.Join(caller.HomeDir, rest)) {
		return filepath.Join(caller.HomeDir, rest)
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, rest)
	}
	return path
}
