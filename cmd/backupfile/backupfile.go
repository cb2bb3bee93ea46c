// Package backupfile encrypts and decrypts backups of the configuration in the format of age
// (age-encryption.org), so that the program age can read and write them too.
package backupfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/spf13/pflag"

	"github.com/postroad/postroad/node/authority/recovery"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/textfile"
)

// Lock says for whom a backup is encrypted. The zero value does not encrypt.
type Lock struct {
	To             []string // public keys, or files that list them
	PassphraseFile string
}

// Flags adds the flags that fill l.
func (l *Lock) Flags(f *pflag.FlagSet) {
	f.StringArrayVar(&l.To, "encrypt-to", nil, "encrypt to this age public key (age1...), or to the keys listed in this file; may be repeated")
	f.StringVar(&l.PassphraseFile, "passphrase-file", "", "encrypt with the passphrase in this file")
}

// Recipients reads the keys or the passphrase. Without any, the backup is not to be encrypted.
func (l Lock) Recipients() (all []age.Recipient, err error) {
	if l.PassphraseFile != "" {
		if len(l.To) > 0 {
			return nil, errors.New("a backup is encrypted either to keys or with a passphrase; give only --encrypt-to or --passphrase-file")
		}
		passphrase, err := readPassphrase(l.PassphraseFile)
		if err != nil {
			return nil, err
		}
		r, err := age.NewScryptRecipient(passphrase)
		return []age.Recipient{r}, err
	}
	for _, to := range l.To {
		more, err := recipients(to)
		if err != nil {
			return nil, fmt.Errorf(
				"--encrypt-to: %w; give a public key that begins with age1, as `age-keygen -y KEYFILE` prints it, or a file with one on each line", err)
		}
		all = append(all, more...)
	}
	return all, nil
}

// recipients never quotes a private key that was given by mistake.
func recipients(to string) ([]age.Recipient, error) {
	const private = "AGE-SECRET-KEY-"
	text := []byte(to)
	if to = strings.TrimSpace(to); !strings.Contains(to, private) {
		if file, err := readText(to); err == nil {
			text = file
		} else if !strings.HasPrefix(to, "age1") {
			return nil, err
		}
	}
	if bytes.Contains(text, []byte(private)) {
		return nil, errors.New("this is a private key, which is needed only to restore")
	}
	//lint:ignore SA1019 Existing keys are X25519, and the age of Debian 12 reads no post-quantum key.
	return age.ParseRecipients(bytes.NewReader(trimLines(text)))
}

// Encrypt has write fill w, through the encryption if there are recipients.
func Encrypt(w io.Writer, recipients []age.Recipient, write func(io.Writer) error) error {
	if len(recipients) == 0 {
		return write(w)
	}
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	if err := write(encrypted); err != nil {
		return err // without its last chunk, nobody takes the file for complete
	}
	return encrypted.Close()
}

// Key opens an encrypted backup. The zero value reads plain files only.
type Key struct{ IdentityFile, PassphraseFile, RecoveryKeyFile string }

// Flags adds the flags that fill k.
func (k *Key) Flags(f *pflag.FlagSet) {
	f.StringVar(&k.IdentityFile, "identity", "", "decrypt the backup with the age private key in this file")
	f.StringVar(&k.PassphraseFile, "passphrase-file", "", "decrypt the backup with the passphrase in this file")
	f.StringVar(&k.RecoveryKeyFile, "recovery-key-file", "", "open an automatic backup with the recovery key in this file, and check its signature")
}

// Decode is [document.DecodeFiles], or reads one encrypted backup if k has a key. It returns
// nothing of a backup that is damaged anywhere.
func (k Key) Decode(paths []string, stdin io.Reader) ([]*directoryv1.Object, *directoryv1.BackupOrigin, error) {
	if k == (Key{}) {
		return document.DecodeFiles(paths, stdin)
	}
	if len(paths) != 1 {
		return nil, nil, errors.New("an encrypted backup cannot be read together with other files; name it alone")
	}
	if k.RecoveryKeyFile != "" && k != (Key{RecoveryKeyFile: k.RecoveryKeyFile}) {
		return nil, nil, errors.New("--recovery-key-file is for automatic backups; leave out --identity and --passphrase-file")
	}
	identities, err := k.identities()
	if err != nil {
		return nil, nil, err
	}
	name := "standard input"
	in := stdin
	if paths[0] != document.Stdin {
		f, err := os.Open(paths[0])
		if err != nil {
			return nil, nil, err
		}
		defer f.Close()
		name = paths[0]
		in = f
	}
	if k.RecoveryKeyFile != "" {
		return k.decodeAutomatic(in, name)
	}
	plain, err := decrypt(bufio.NewReader(in), identities)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	if bytes.HasPrefix(plain, []byte(zipMagic)) {
		return nil, nil, fmt.Errorf("%s: is an automatic backup; name its key with --recovery-key-file", name)
	}
	return document.DecodeBackup(bytes.NewReader(plain), name)
}

const zipMagic = "PK\x03\x04"

// decodeAutomatic has a flag of its own, so that a file without a signature is never taken for an automatic backup.
func (k Key) decodeAutomatic(in io.Reader, name string) ([]*directoryv1.Object, *directoryv1.BackupOrigin, error) {
	key, err := recovery.ReadKey(k.RecoveryKeyFile)
	if err != nil {
		return nil, nil, fmt.Errorf("--recovery-key-file: %w", err)
	}
	b, err := recovery.Open(in, key)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", name, err)
	}
	return b.Objects, b.Origin, nil
}

func decrypt(file *bufio.Reader, identities []age.Identity) (plain []byte, err error) {
	if !document.Encrypted(file) {
		return nil, errors.New("is not encrypted with age; leave out --identity and --passphrase-file")
	}
	var in io.Reader = file
	if head, _ := file.Peek(len(armor.Header)); string(head) == armor.Header {
		in = armor.NewReader(file)
	}
	if in, err = age.Decrypt(in, identities...); err == nil {
		plain, err = io.ReadAll(in)
	}
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, errors.New("was encrypted with another key or passphrase; give the right one with --identity or --passphrase-file")
	} else if err != nil {
		return nil, fmt.Errorf("is damaged or cut off (%w); take another copy", err)
	}
	return plain, nil
}

func (k Key) identities() (all []age.Identity, err error) {
	if k.IdentityFile != "" {
		text, err := readText(k.IdentityFile)
		if err != nil {
			return nil, fmt.Errorf("--identity: %w", err)
		}
		if all, err = age.ParseIdentities(bytes.NewReader(trimLines(text))); err != nil { // whose text might quote a key
			return nil, fmt.Errorf("--identity: %s has no readable line AGE-SECRET-KEY-...; give the file that age-keygen wrote", k.IdentityFile)
		}
	}
	if k.PassphraseFile == "" {
		return all, nil
	}
	passphrase, err := readPassphrase(k.PassphraseFile)
	if err != nil {
		return nil, err
	}
	id, err := age.NewScryptIdentity(passphrase)
	return append(all, id), err
}

func readPassphrase(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("--passphrase-file: %w", err)
	}
	passphrase, _ := textfile.Password(text)
	if passphrase == "" || strings.ContainsAny(passphrase, "\r\n") { // age's prompt takes one line
		return "", fmt.Errorf("--passphrase-file: %s must have the passphrase on its only line", file)
	}
	return passphrase, nil
}

func readText(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	return textfile.Unmark(text), err
}

// trimLines removes the blanks around lines, which age takes for a part of the key.
func trimLines(text []byte) (trimmed []byte) {
	for line := range bytes.Lines(text) {
		trimmed = append(append(trimmed, bytes.TrimSpace(line)...), '\n')
	}
	return trimmed
}
