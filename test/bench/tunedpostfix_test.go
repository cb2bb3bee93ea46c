//go:build integration

package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var dovecotScheme = flag.String("dovecot-scheme", "SHA512-CRYPT", "the password hash of Postfix's side in BenchmarkInstalled/Signed")

// tuning keeps Postfix's processes, connections and TLS sessions, and spares it DNS lookups, a slow start and the parsing of MIME.
func tuning() []string {
	return []string{"max_use = 100000", "in_flow_delay = 0", "smtpd_peername_lookup = no", "initial_destination_concurrency = 20",
		"smtp_connection_cache_destinations = static:all", "smtp_tls_session_cache_database = btree:${data_directory}/smtp_scache",
		"disable_mime_input_processing = yes"}
}

// tunedPostfixes starts the instances of which the fastest counts. Postfix can reuse a TLS connection only through
// tlsproxy, which copies all mail once more, so with TLS it runs both ways.
func (s *installed) tunedPostfixes(t testing.TB) []relay {
	settings := tuning()
	others := func() []int { return nil }
	if !s.load.starttls {
		return []relay{s.postfix(t, "postfix", settings, others)}
	}
	settings = append(settings, "smtpd_tls_security_level = encrypt", "smtp_tls_security_level = encrypt",
		"smtpd_tls_cert_file = "+s.host.etc("node.crt"), "smtpd_tls_key_file = "+s.host.etc("node.key"))
	if s.load.signed {
		signer := harness.StartOpenDKIM(t, "bench.test", "s1", s.key.file, "OversignHeaders From")
		dovecot := startDovecot(t)
		others = func() []int { return append(withChildren(t, dovecot.PID()), signer.PID) }
		settings = append(settings, "smtpd_milters = "+signer.Address, "smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot",
			"smtpd_sasl_path = "+dovecot.AuthSocket(), "smtpd_relay_restrictions = permit_sasl_authenticated, reject")
	}
	return []relay{
		s.postfix(t, "resuming", settings, others),
		s.postfix(t, "reusing", append(slices.Clone(settings), "smtp_tls_connection_reuse = yes"), others),
	}
}

// postfix starts an instance on a disk of its own. The CPU time of the other programs counts as Postfix's.
func (s *installed) postfix(t testing.TB, name string, settings []string, others func() []int) relay {
	p := startPostfixOn(t, harness.NewDisk(t, diskSize), s.sink.Address(), settings...)
	return relay{name: name, address: p.Address(), pids: func() []int { return append(p.Processes(), others()...) }}
}

// startPostfixOn has the queue and the log on the disk.
func startPostfixOn(t testing.TB, disk *harness.Disk, next string, settings ...string) *harness.Postfix {
	harness.Must(t, os.Chmod(filepath.Dir(disk.Dir), 0o755)) // for Postfix's own user
	defer t.Setenv("TMPDIR", os.TempDir())
	t.Setenv("TMPDIR", disk.Dir)
	return startPostfix(t, "unused.test", map[string]string{"sink.test": next}, settings...)
}

// startDovecot has the accounts of all rounds. Its cache saves only the lookup, so each login still costs the hash.
func startDovecot(t testing.TB) *harness.DovecotAuth {
	hash := harness.Command(t, "", harness.Program(t, "doveadm"), "-O", "pw", "-s", *dovecotScheme, "-p", installedPassword).OK(t).Stdout
	var passwd strings.Builder
	for i := range installedRounds + 1 {
		fmt.Fprintf(&passwd, "%s:%s\n", accountOf(i), strings.TrimSpace(hash))
	}
	return harness.StartDovecotPasswd(t, passwd.String(), "auth_cache_size = 10M")
}
