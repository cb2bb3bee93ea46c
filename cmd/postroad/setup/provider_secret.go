package setup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/store/secretfile"
	"github.com/postroad/postroad/store/textfile"
)

// The kinds of secret. The template of the organisation file names them too.
const (
	secretPassword    = "password" // with a tenant, it is the client secret
	secretCertificate = "certificate"
	secretGoogleKey   = "google-key"
)

func (a *Answers) needsSecret() bool { return a.provider().NeedsCredentials() || a.ProviderUser != "" }

// secretQuestion asks for the file, and reads it.
func (a *Answers) secretQuestion() question {
	what := cmp.Or(a.provider().Password, "the password")
	if a.ProviderTenant != "" {
		what = "the value of the client secret"
	}
	return question{flag: secretFlag, value: &a.ProviderSecretFile, text: "Type the path of a file with " + what + ", or paste that secret",
		lacking: "a file with " + what, check: a.readSecret}
}

const secretFlag = "provider-secret-file"

// completeSecret reads the file of the flag, unless the dialogue has, and checks that the sign-in lacks nothing.
func (a *Answers) completeSecret() error {
	if err := a.checkProviderFlags(); err != nil {
		return err
	}
	if a.ProviderSecretFile == none {
		a.ProviderSecretFile = ""
		a.SecretKind = ""
	}
	if a.providerSecret == "" && (a.ProviderSecretFile != "" || a.needsSecret() && a.SecretKind == "") {
		if err := takeAll(a.secretQuestion()); err != nil {
			return err
		}
	}
	if a.SecretKind != "" && a.User() == "" && !a.provider().RefusesCredentials() {
		return errors.New("--provider-user: a name is required with a secret; give this flag or --sender")
	}
	return nil
}

// readSecret keeps the content of a file and its kind. Its errors repeat neither the content nor the
// path, which may be the secret itself.
func (a *Answers) readSecret(path string) (string, error) {
	if a.destination() == "" {
		return "", errors.New("is only used with --provider or --smart-host")
	}
	if err := checkRereadable(path); err != nil {
		return "", err
	}
	content, err := secretfile.Read(path)
	if err == nil {
		err = secretfile.CheckNotDER(path, content)
	}
	if err != nil {
		return "", withoutPath(err)
	}
	text := textfile.Unmark(content)
	kind, err := a.kindOf(text)
	if err != nil {
		return "", err
	}
	a.SecretKind = kind
	a.providerSecret = string(text)
	return path, nil
}

// checkRereadable refuses a flag's file whose later changes would not be seen, or that cannot be read twice.
func checkRereadable(path string) error {
	switch info, err := os.Stat(path); {
	case err != nil: // the reader says why
	case info.Mode()&fs.ModeNamedPipe != 0:
		return errNotRegular
	case info.Mode().IsRegular() && info.Sys().(*syscall.Stat_t).Nlink == 0:
		return errReplaced
	}
	return nil
}

var errNotRegular = errors.New("is not a regular file; write the secret into a file, and give the path of that file")

// withoutPath words an error of the reader as a predicate of a flag, for the user who runs the command.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*secretfile.Error](err); ok && e.Reason != "" {
		return errors.New(e.Reason + "; " + e.Fix)
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("cannot be read; let the user %d read the file and its folder", os.Geteuid())
	}
	return errNotRegular
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// kindOf tells a password from a key, so that no key is ever sent as a password.
func (a *Answers) kindOf(text []byte) (string, error) {
	var key struct {
		PrivateKey string `json:"private_key"`
	}
	isGoogleKey := json.Unmarshal(text, &key) == nil && key.PrivateKey != ""
	isPEM := bytes.Contains(text, []byte("-----BEGIN "))
	password, _ := textfile.Password(text) // doctor names lesser doubts if the sign-in fails
	switch {
	case isGoogleKey && a.provider().Takes(provider.ByServiceAccount):
		return secretGoogleKey, nil
	case isGoogleKey:
		return "", errors.New("holds the key of a Google service account, which only Google takes; name a file with the password")
	case isPEM && a.ProviderTenant == "" && !a.provider().RefusesCredentials():
		return "", errors.New("holds a certificate or a key, which only Microsoft's connector and OAuth take; name a file with the password")
	case isPEM:
		if _, err := secretfile.ParseKeyPair("", text); err != nil {
			return "", fmt.Errorf("must hold a certificate and its key in the one file, but %w", withoutPath(err))
		}
		return secretCertificate, nil
	case a.provider().RefusesCredentials():
		return "", errors.New("holds no certificate, and Microsoft's connector takes no password; leave the flag out, or choose microsoft365-submission")
	case password == "" || strings.ContainsAny(password, "\r\n"):
		return "", errors.New("must hold the secret on one line, and nothing else")
	}
	return secretPassword, nil
}

// looksLikePath says whether an error may repeat the answer to a question for a secret's file.
func looksLikePath(s string) bool {
	return exists(s) || filepath.Dir(s) != "." && filepath.Dir(s) != "/" && isFolder(filepath.Dir(s))
}
