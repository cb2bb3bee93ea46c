package examine

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
)

// signInRig is a node with one connector that signs in.
type signInRig struct {
	*worldRig
	host         *passwordHost
	secret, data string
}

func newSignInRig(t *testing.T, more, objects string) *signInRig {
	r := &signInRig{host: startProvider(t), secret: filepath.Join(t.TempDir(), "password"), data: t.TempDir()}
	// Without a binding, the node would count as a demo on a machine that has only loopback.
	host := strings.Replace(internetHost, "$MORE", "bindings: ['192.0.2.1:25']", 1)
	r.worldRig = newWorldRig(t, host+connectorTo("a", more+"tls: opportunistic, credentials: {user: ada, passwordFile: "+r.secret+"}", r.host.address)+objects, internetZone, "192.0.2.1")
	r.restart()
	return r
}

func (r *signInRig) offerTLS() {
	r.host.tls.Store(&tls.Config{GetCertificate: r.node.Stages.Identity.MailTLS().GetCertificate})
}

func (r *signInRig) restart() { r.node = &Node{Stages: r.node.Stages, Host: Host{Data: r.data}} }

func (r *signInRig) write(password string) {
	if err := os.WriteFile(r.secret, []byte(password), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *signInRig) turn(later time.Duration) {
	r.node.testSignIns(r.t.Context(), time.Now().Add(later))
}

func (r *signInRig) stands(want string, signIns int) {
	r.t.Helper()
	var got []string
	for _, f := range r.node.Standing(r.t.Context()) {
		if doctor.IsUntested(f) {
			got = append(got, "untested")
		} else {
			got = append(got, f.GetCode())
		}
	}
	if n := int(r.host.logins.Load()); strings.Join(got, " ") != want || n != signIns {
		r.t.Fatalf("%q after %d sign-ins, want %q after %d", got, n, want, signIns)
	}
}

func TestASignInIsTestedOnceAfterEachStartAndChange(t *testing.T) {
	r := newSignInRig(t, "", "")
	r.offerTLS()
	r.write("right")
	r.stands("untested", 0)
	r.turn(0)
	r.turn(1000 * time.Hour)
	r.stands("", 1)

	r.write("wrong")
	r.stands("untested", 1)
	for range 5 {
		r.turn(time.Minute)
		r.stands(doctor.SmartHostLogin, 2)
		r.restart()
		r.stands("untested", 2)
	}

	r.write("right")
	r.turn(0)
	r.stands("", 3)
	r.restart()
	r.turn(0)
	r.stands("", 4)
	if r.host.other.Load() > 0 {
		t.Error("a test has sent more than the opening commands")
	}
}

func TestAFailedTestIsRepeatedEverMoreRarely(t *testing.T) {
	r := newSignInRig(t, "", "")
	r.write("right")
	r.turn(0)
	for range mostDoublings + 2 {
		r.turn(time.Hour)
	}
	r.offerTLS()
	r.turn(10 * time.Minute)
	r.stands(doctor.SmartHostTLS, 0)
	r.turn(time.Hour)
	r.stands("", 1)
}

func TestRestartsThatBreakOffTheTestAreCounted(t *testing.T) {
	r := newSignInRig(t, "", "")
	r.offerTLS()
	r.write("wrong")
	fingerprint := r.node.newWorld().targets(mail.HopSmartHost)[0].fingerprint()
	for range mostUnfinished {
		r.node.refusals.begin(r.data, fingerprint, time.Now())
		r.restart()
	}
	r.turn(0)
	r.stands("untested", 0)

	r.node.refusals.recall(r.data, fingerprint, time.Now().Add(doctor.RefusalLasts))
	if _, err := os.Stat(filepath.Join(r.data, refusalsFile)); err == nil {
		t.Error("the file outlasts the pause")
	}
	r.turn(0)
	r.stands(doctor.SmartHostLogin, 1)
}

func TestAClosedConnectorIsNotTested(t *testing.T) {
	for more, objects := range map[string]string{
		"disabled: true, ":  "",
		"schedule: night, ": "---\n{kind: Schedule, name: night, spec: {timeZone: UTC, open: [\"22:00-06:00\"]}}\n",
	} {
		r := newSignInRig(t, more, objects)
		r.offerTLS()
		r.write("right")
		r.turn(0)
		r.stands("", 0)
	}
}
