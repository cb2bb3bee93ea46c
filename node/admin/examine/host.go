package examine

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// Host is what node.yaml says about the files of a node. Its exams need no running node. They
// read the files anew, because a node keeps working with what it read earlier, until it restarts.
type Host struct {
	Name, Organization, Data string
	TLS                      trust.Files
	EtcdTLS                  *trust.Files
	// Console has the certificate and the key of the console, if it runs with its own.
	Console trust.Files
	// Record is nil unless the node runs.
	Record    *trustsync.Follower
	Endpoints []string
}

// Exams returns the exams of the host's files. conf is nil if the configuration is not known.
func (h Host) Exams(conf *directory.Configuration) []Exam {
	exams := []Exam{
		{[]string{doctor.DataFolder}, h.folders},
		{[]string{doctor.ConfigNotApplied}, h.unapplied},
		{[]string{doctor.Steward}, h.steward},
		{[]string{doctor.SpoolNotPersistent}, h.spoolVolume},
		{[]string{doctor.RecoveryKeyOnHost}, h.recoveryKey},
		{[]string{doctor.EtcdKeyShared}, h.memberKey},
		{[]string{doctor.OtherMTA}, otherMTAs},
		{[]string{doctor.CertUnreadable, doctor.CertExpired, doctor.CertWithdrawn, doctor.CertWrongName, doctor.CertExpiring},
			func(context.Context) []doctor.Finding {
				return doctor.Certificates(slices.Concat(h.identity(conf), h.etcdCertificates(), h.publicCertificates(conf), h.signInCertificates(conf),
					h.consoleCertificates(), h.trustedAuthorities(conf)), UserName(), time.Now())
			}},
		{[]string{doctor.SecretExpired, doctor.SecretExpiring}, func(context.Context) []doctor.Finding {
			return doctor.Secrets(container.Here(), h.secrets(conf), time.Now())
		}},
		{[]string{doctor.PasswordFile}, func(context.Context) []doctor.Finding {
			return append(doctor.Passwords(container.Here(), h.passwords(conf), UserName()), h.oauthFiles(conf)...)
		}},
	}
	return With(conf, exams...)
}

// With returns exams that read the configuration as they are to be run with this one, which is nil if it is not known.
func With(conf *directory.Configuration, exams ...Exam) []Exam {
	if conf != nil {
		return exams
	}
	return lacking(doctor.Gap{Source: doctor.Configuration, Why: "The configuration in etcd is not known."}, exams...)
}

// recoveryKey looks where init leaves the key, which is beside the CA file.
func (h Host) recoveryKey(context.Context) []doctor.Finding {
	path := filepath.Join(filepath.Dir(h.TLS.CA), recovery.KeyFile)
	switch _, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return []doctor.Finding{doctor.Undecided(doctor.RecoveryKeyOnHost, "The node cannot look for the key: "+err.Error()+".")}
	}
	return []doctor.Finding{doctor.LeftRecoveryKey(path)}
}

// UserName returns the name of the user of this process, or its number.
func UserName() string {
	id := strconv.Itoa(os.Geteuid())
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// Writable returns why this process cannot read and write a file or folder.
func Writable(path string) error { return unix.Access(path, unix.R_OK|unix.W_OK) }

// mostFiles bounds the walk through one folder: a spool may have a million files.
const mostFiles = 10_000

// folders leaves out maildirs and the pickup folder, whose files may belong to other users.
func (h Host) folders(ctx context.Context) (found []doctor.Finding) {
	switch err := Writable(h.Data); {
	case errors.Is(err, fs.ErrNotExist):
		parent := filepath.Dir(h.Data)
		for errors.Is(Writable(parent), fs.ErrNotExist) && parent != filepath.Dir(parent) {
			parent = filepath.Dir(parent)
		}
		if Writable(parent) != nil {
			found = append(found, doctor.MissingFolder(h.Data, UserName()))
		}
		return found
	case err != nil:
		return []doctor.Finding{doctor.Unwritable(h.Data, h.Data, h.Data, UserName(), err.Error())}
	}
	for _, name := range []string{"spool", "catalog", "tracking"} {
		folder := filepath.Join(h.Data, name)
		seen := 0
		_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if path == filepath.Join(folder, "lost+found") { // of a volume, and for root alone
				return fs.SkipDir
			}
			if err = cmp.Or(err, Writable(path)); err != nil && !errors.Is(err, fs.ErrNotExist) { // a running node deletes files
				found = append(found, doctor.Unwritable(h.Data, folder, path, UserName(), err.Error()))
				return fs.SkipAll
			}
			if seen++; seen == mostFiles || ctx.Err() != nil {
				return fs.SkipAll
			}
			return nil
		})
	}
	return found
}

func (h Host) identity(conf *directory.Configuration) []doctor.Certificate {
	var hosts []string
	if conf != nil {
		if s, ok := conf.Server(h.Name); ok {
			hosts = []string{s.Spec.GetFqdn()}
		}
	}
	c := doctor.Certificate{Object: "Server/" + h.Name, Use: verify.UseNode, File: h.TLS.Cert, Issue: doctor.IssueCommand(h.Organization, h.Name, hosts)}
	c.Data = h.Data
	id, err := trust.Open(h.TLS, trust.Folder(h.Data))
	if err != nil {
		c.Err = err.Error()
		return []doctor.Certificate{c}
	}
	if why := id.OwnWithdrawal(); why != nil {
		c.Err = why.Error()
	} else if h.Record != nil {
		c.Err = h.Record.State().Withdrawn // the disk may not have taken the note
	}
	if want := (trust.Name{Organization: h.Organization, Role: trust.RoleServer, Name: h.Name}); id.Name != want {
		c.WrongName = id.Name.String()
		c.WantedName = want.String()
	}
	c.File = id.InUse().Files.Cert
	c.Ends = id.NotAfter()
	c.Renewal = issuer.Standing(id)
	c.Begins = id.Certificate().Leaf.NotBefore
	if id.SignedBy() != nil {
		c.Issue = "" // the issuer renews it
	}
	return []doctor.Certificate{c, {Object: doctor.ClusterCA, Use: verify.UseAuthority, File: h.TLS.CA, Ends: id.InUse().AuthorityEnds}}
}

func (h Host) etcdCertificates() []doctor.Certificate {
	if h.EtcdTLS == nil {
		return nil
	}
	object := "Server/" + h.Name
	client, err := trust.LoadClient(*h.EtcdTLS)
	if err != nil {
		problem, fix := secretfile.Explain(err)
		return []doctor.Certificate{{Object: object, Use: verify.UseEtcdClient, Err: "etcd.tls." + problem, Fix: fix}}
	}
	u := client.InUse()
	return []doctor.Certificate{
		{Object: object, Use: verify.UseEtcdClient, File: u.Files.Cert, Ends: u.CertEnds},
		{Object: doctor.Etcd, Use: verify.UseEtcdAuthority, File: u.Files.CA, Ends: u.AuthorityEnds},
	}
}

// Running returns the virtual servers of the host that are not stopped.
func (h Host) Running(conf *directory.Configuration) []directory.VirtualServer {
	if conf == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(conf.VirtualServersOf(h.Name)), func(v directory.VirtualServer) bool {
		return v.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED
	})
}

func (h Host) publicCertificates(conf *directory.Configuration) (all []doctor.Certificate) {
	for _, v := range h.Running(conf) {
		self, _ := conf.Server(h.Name)
		t := v.Spec.GetTls()
		fqdn := cmp.Or(v.Spec.GetFqdn(), self.Spec.GetFqdn())
		pairs := t.GetCertificates()
		if t.GetCertificateFile() != "" {
			pairs = slices.Concat([]*directoryv1.CertificateFiles{{CertificateFile: t.GetCertificateFile(), KeyFile: t.GetKeyFile()}}, pairs)
		}
		first := len(all)
		covered := (&x509.Certificate{DNSNames: conf.ACMENames(v.Spec)}).VerifyHostname(fqdn) == nil
		var names []string
		for _, p := range pairs {
			c := doctor.Certificate{Object: "VirtualServer/" + v.Name, Use: doctor.UsePublic, File: p.GetCertificateFile()}
			if pair, err := secretfile.KeyPair(c.File, p.GetKeyFile()); err != nil {
				c.Err, c.Fix = secretfile.Explain(err)
				covered = true // its names are not known
				all = append(all, c)
			} else {
				covered = covered || pair.Leaf.VerifyHostname(fqdn) == nil
				names = append(names, pair.Leaf.DNSNames...)
				all = append(all, withChain(c, pair)...)
			}
		}
		if len(pairs) > 0 && !covered {
			all[first].WrongName = cmp.Or(strings.Join(names, ", "), "no host name")
			all[first].WantedName = fqdn
		}
	}
	return all
}

// passwords reads the password files that this server needs.
func (h Host) passwords(conf *directory.Configuration) (all []doctor.Password) {
	read := func(object string, c *directoryv1.OutboundCredentials) {
		if c.GetPasswordFile() == "" {
			return
		}
		p := doctor.Password{Object: object, File: c.GetPasswordFile(), User: c.GetUser()}
		readFile := secretfile.Password
		if strings.HasPrefix(object, directory.KindDirectorySource+"/") {
			readFile = secretfile.BindPassword
		}
		var err error
		switch _, p.Doubt, err = readFile(p.File); {
		case errors.Is(err, secretfile.ErrEmpty):
			p.Empty = true
		case secretfile.IsAbsent(err):
			p.Err, _ = secretfile.Explain(err)
		case err != nil:
			p.Err, p.Fix = secretfile.Explain(err)
			p.Denied = errors.Is(err, fs.ErrPermission)
		}
		all = append(all, p)
	}
	h.eachCredentials(conf, read)
	return all
}

// eachCredentials visits the credentials for mail hosts and for LDAP directories. They may be nil.
func (h Host) eachCredentials(conf *directory.Configuration, visit func(object string, _ *directoryv1.OutboundCredentials)) {
	h.eachAccount(conf, visit)
	for _, s := range h.sourcesInUse(conf) {
		visit("DirectorySource/"+s.Name, s.Spec.GetCredentials())
	}
}

// sourcesInUse returns the LDAP directories whose files this server reads.
func (h Host) sourcesInUse(conf *directory.Configuration) (all []directory.Entry[*directoryv1.DirectorySource]) {
	if conf == nil {
		return nil
	}
	needed := conf.FilesNeededBy(h.Name)
	for _, s := range conf.DirectorySources() {
		key := directory.Key{Kind: directory.KindDirectorySource, Name: s.Name}
		if slices.ContainsFunc(needed, func(f directory.NamedFile) bool { return f.Object == key }) {
			all = append(all, s)
		}
	}
	return all
}
