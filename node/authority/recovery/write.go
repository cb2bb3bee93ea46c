package recovery

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// A backup is a zip archive of these three files, encrypted with age.
const (
	configurationFile = "configuration.yaml" // as `postroadctl directory backup` writes it
	manifestFile      = "manifest.json"
	signatureFile     = "signature.json"
)

const (
	format        = 1
	backupPurpose = "backup manifest"
)

// manifest is the signed part of a backup. It covers the configuration by its digest.
type manifest struct {
	Format        int               `json:"format"`
	Created       time.Time         `json:"created"`
	Configuration []byte            `json:"configurationSHA256"`
	Files         []File            `json:"filesNotHeld"`
	Record        trust.Record      `json:"trustRecord"`
	Escrow        json.RawMessage   `json:"escrow"`
	ACME          map[string][]byte `json:"acme"`
}

type signature struct {
	Chain     [][]byte `json:"chain"`
	Signature []byte   `json:"signature"`
}

// File is a file on the hosts that the configuration names, such as a password file.
type File struct {
	Object string `json:"object"`
	Field  string `json:"field"`
	Path   string `json:"path"`
}

func (f File) String() string {
	return fmt.Sprintf("%s (%s of %s)", Printable(f.Path), f.Field, f.Object)
}

// Contents is what goes into a backup.
type Contents struct {
	Created time.Time
	Escrow  *Escrow
	// Origin gets its time and its trust record from Write.
	Origin *directoryv1.BackupOrigin
	// Objects passes all objects to add, in pages.
	Objects func(add func([]*directoryv1.Object) error) error
	// ACME has what each Server's node has deposited.
	ACME map[string][]byte
}

// Write writes a backup that the member signs. After an error, w has nothing that [Open] accepts.
func Write(w io.Writer, member *trust.Identity, c Contents) error {
	m := manifest{Format: format, Created: c.Created.UTC(), Record: member.Record(), Escrow: c.Escrow.Encode(), ACME: map[string][]byte{}}
	sealed, err := sealer(w, c.Escrow.Key)
	if err != nil {
		return err
	}
	archive := zip.NewWriter(sealed)
	method := zip.Deflate
	create := func(name string) (io.Writer, error) {
		return archive.CreateHeader(&zip.FileHeader{Name: name, Method: method, Modified: m.Created})
	}
	file, err := create(configurationFile)
	if err != nil {
		return err
	}
	if err := m.addConfiguration(file, c); err != nil {
		return err
	}
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	var s signature
	if s.Signature, s.Chain, err = member.SignText(backupPurpose, text); err != nil {
		return err
	}
	// A backup that would be refused on the day of the accident must fail today.
	if _, err := m.author(s, text); err != nil {
		return err
	}
	if len(text) > smallManifest {
		method = zip.Store // Open refuses a large manifest that shrinks much, as forged deposits would
	}
	if file, err = create(manifestFile); err == nil {
		_, err = file.Write(text)
	}
	if err == nil {
		file, err = create(signatureFile)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(file).Encode(s), archive.Close()); err != nil {
		return err
	}
	return sealed.Close()
}

// addConfiguration writes the objects, and notes in the manifest what belongs to them.
func (m *manifest) addConfiguration(w io.Writer, c Contents) error {
	record, err := json.Marshal(m.Record)
	if err != nil {
		return err
	}
	c.Origin.Created = m.Created.Format(time.RFC3339)
	c.Origin.TrustRecord = string(record)
	digest := sha256.New()
	yaml, err := document.NewBackup(io.MultiWriter(w, digest), c.Origin)
	if err != nil {
		return err
	}
	member := vocabulary.Member(vocabulary.Own())
	err = c.Objects(func(page []*directoryv1.Object) error {
		if err := member.Reads(page, vocabulary.LostInBackup); err != nil {
			return err
		}
		for _, o := range page {
			if name := o.GetMetadata().GetName(); o.GetServer() != nil && c.ACME[name] != nil && len(c.ACME[name]) <= MaxDeposit {
				m.ACME[name] = c.ACME[name]
			}
			if o.GetRecipient() == nil {
				m.Files = append(m.Files, filesOf(o)...)
			}
		}
		return yaml.Add(page)
	})
	if err == nil {
		err = yaml.End()
	}
	m.Configuration = digest.Sum(nil)
	return err
}

// filesOf keeps only the last name of each field, as the manifest always has.
func filesOf(o *directoryv1.Object) (files []File) {
	for _, f := range directory.FilesOf(o) {
		field, _, _ := strings.Cut(f.Field[strings.LastIndexByte(f.Field, '.')+1:], "[")
		files = append(files, File{f.Object.String(), field, f.Path})
	}
	return files
}
