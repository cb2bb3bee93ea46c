//go:build integration

package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// fleet is an organisation of containers with one volume each, on an internal network. In its lines,
// @@ stands for the beginning of the names of containers and volumes, and IMAGE for the image.
type fleet struct {
	t            *testing.T
	name, folder string
}

func newFleet(t *testing.T) *fleet {
	if *image == "" {
		t.Skip("needs Docker and -image; `make test-all PART=compose` runs it")
	}
	t.Parallel()
	f := &fleet{t: t, name: fmt.Sprintf("postroad-test-%d-%s", os.Getpid(), t.Name()), folder: t.TempDir()}
	f.sh("docker network create --internal " + f.name + " && install -d -o 6910 backups files").OK(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.sh("for c in $(docker ps -aqf name=@@); do docker logs --tail 40 $c 2>&1; echo; done").Stdout)
		}
		f.sh("docker rm -fv $(docker ps -aqf name=@@); docker volume rm $(docker volume ls -qf name=@@)")
		f.sh("docker network rm " + f.name).OK(t)
	})
	return f
}

func (f *fleet) sh(line string) harness.Result {
	f.t.Helper()
	const options = " --dns 127.0.0.1 --read-only --cap-drop ALL -v $PWD/backups:/backups -v $PWD/files:/files"
	line = strings.NewReplacer("docker run", "docker run --network "+f.name+options, "@@", f.name+"-", "IMAGE", *image).Replace(line)
	return harness.Command(f.t, "", "sh", "-c", "cd "+f.folder+" && "+line)
}

func (f *fleet) write(name, text string) {
	path := filepath.Join(f.folder, name)
	harness.Must(f.t, os.MkdirAll(filepath.Dir(path), 0o755))
	harness.Must(f.t, os.WriteFile(path, []byte(text), 0o644))
}

// start replaces a host's container with one that has these arguments, and returns its log once that has the text.
func (f *fleet) start(host, args, text string) string {
	f.t.Helper()
	f.stop(host)
	f.sh(fmt.Sprintf("docker run -d --name @@%s -v @@%[1]s:/var/lib/postroad %s", host, args)).OK(f.t)
	log := func() string { return f.sh("docker logs @@" + host + " 2>&1").Stdout }
	harness.Shows(f.t, patience, log, text)
	f.does(host, "postroad health")
	return log()
}

func (f *fleet) stop(host string) { f.sh("docker stop -t 100 @@" + host + "; docker rm @@" + host) }

func (f *fleet) burn(host string) {
	f.t.Helper()
	f.sh("docker rm -f @@" + host + " && docker volume rm @@" + host).OK(f.t)
}

func (f *fleet) in(host, line string) harness.Result {
	f.t.Helper()
	return f.sh("docker exec @@" + host + " " + line)
}

// does repeats a line in a container until it succeeds and says the parts.
func (f *fleet) does(host, line string, parts ...string) (r harness.Result) {
	f.t.Helper()
	harness.Eventually(f.t, patience, func() error {
		r = f.in(host, line)
		return r.Says(0, parts...)
	})
	return r
}

// onVolume runs a line of the shell in the folder of a host's volume.
func (f *fleet) onVolume(host, line string) string {
	f.t.Helper()
	return f.sh("cd $(docker volume inspect -f '{{.Mountpoint}}' @@" + host + ") && " + line).OK(f.t).Stdout
}

// keepKeyAndContext copies the recovery key and the first administrator's context into the folder /files.
func (f *fleet) keepKeyAndContext(host string) {
	f.write("files/recovery.key", f.onVolume(host, "cat etc/recovery.key"))
	f.keepContextOf(host)
}

func (f *fleet) keepContextOf(host string) {
	f.write("files/lost.context", f.onVolume(host, "cat etc/contexts.yaml"))
}

// keepBackup copies the host's backups into the folder /backups.
func (f *fleet) keepBackup(host string) {
	f.does(host, "postroadctl recovery test --key-file /files/recovery.key")
	f.onVolume(host, "cp -p etcd/backups/*.age "+f.folder+"/backups")
}

// refusesLostContext waits until the host's node has a withdrawal of the context from keepContextOf.
func (f *fleet) refusesLostContext(host string) {
	f.t.Helper()
	const get = "postroadctl get Server --endpoint 127.0.0.1:6910"
	f.does(host, get)
	harness.Eventually(f.t, patience, func() error {
		if f.sh("docker exec -e POSTROAD_CONFIG=/files/lost.context @@"+host+" "+get).Code == 0 {
			return fmt.Errorf("%s accepts the context of the lost host", host)
		}
		return nil
	})
}

const recoverInContainer = "recover --key-file /files/recovery.key --yes"

// A relay whose name does not resolve loses its context, its etcd, its volume, and at last all keys.
func TestContainerRecoversAlone(t *testing.T) {
	f := newFleet(t)
	const usual = "-v $PWD/postroad:/etc/postroad:ro -e POSTROAD_TYPE=relay -e POSTROAD_DOMAIN=example.com " +
		"-e POSTROAD_HOSTNAME=relay.example.com -e POSTROAD_ADMIN=ada -e POSTROAD_RELAY_NETWORKS=127.0.0.1 IMAGE init"
	const applied = "Applied /etc/postroad/organization.yaml"
	group := func(name string) { f.write("postroad/organization.yaml", "{kind: RoutingGroup, name: "+name+"}") }
	group("first")
	f.start("relay", usual, applied)
	f.keepKeyAndContext("relay")
	f.keepBackup("relay")
	harness.Must(t, f.in("relay", "postroad "+recoverInContainer).Says(0, "has a majority", "nothing to recover"))

	t.Log("the context and the CA are lost")
	f.onVolume("relay", "rm -r etc/ca etc/contexts.yaml")
	harness.Must(t, f.in("relay", "postroad "+recoverInContainer+" --foreground").Says(0, "/var/lib/postroad/etc/ca", recovered))
	f.does("relay", "postroadctl user list", "ada")

	t.Log("the configuration is restored from a backup")
	f.sh("echo '{kind: RoutingGroup, name: stray}' | docker exec -i @@relay postroadctl apply -f -").OK(t)
	backup := strings.TrimSpace(f.sh("ls backups/*.age | tail -1").Stdout)
	harness.Must(t, f.in("relay", "postroadctl directory restore --yes --recovery-key-file /files/recovery.key /"+backup).Says(0, "stray"))

	t.Log("etcd is lost")
	f.stop("relay")
	f.onVolume("relay", "rm -r etcd/member")
	f.start("relay", usual, "etcd_founded_empty")
	f.does("relay", "postroad "+recoverInContainer+" --dry-run", "has no configuration")
	harness.Must(t, f.in("relay", "postroad "+recoverInContainer).Says(0, "Restored the configuration", recovered))

	t.Log("the volume is lost, and a copy of it has waiting mail")
	f.sh("printf 'Subject: rescued\\n\\nHello.\\n' | docker exec -i @@relay postroad sendmail -f scan@example.com pat@partner.test").OK(t)
	f.does("relay", "postroadctl queue list", "partner.test")
	f.stop("relay")
	f.sh("docker run --rm -v @@relay:/old IMAGE spool export --data /old --to /files/rescued && docker volume rm @@relay").OK(t)
	said := f.start("relay", "IMAGE "+recoverInContainer+" --foreground --backup /backups --as relay --admin ada", recovered)
	harness.Has(t, said, "postroadctl node replace relay", "postroadctl ca retire", "the usual command")
	group("second")
	f.start("relay", usual, applied)
	f.does("relay", "postroadctl get RoutingGroup second")
	f.refusesLostContext("relay")
	f.does("relay", "postroadctl node replace relay --yes")
	f.does("relay", "postroadctl ca retire --yes")
	f.in("relay", "postroad spool import $(ls files/rescued/*.eml | sed 's,^,/,')").OK(t)
	f.does("relay", "postroadctl queue list", "partner.test")

	t.Log("ca.key and the recovery key are lost")
	f.onVolume("relay", "rm -r etc/ca etc/contexts.yaml")
	harness.Must(t, f.in("relay", "postroad recover --new-authority --admin ada --yes").Says(0, "relay is the issuer"))
	f.does("relay", "postroadctl get Server --endpoint 127.0.0.1:6910", "relay")
}

// Three containers lose the disk of a member, the first host, the majority of etcd, and then its last member.
func TestContainerRecoversAmongOthers(t *testing.T) {
	f := newFleet(t)
	named := func(host string) string { return "--network-alias " + host + ".example.test IMAGE " }
	join := func(admin, host, flags string) {
		line := f.does(admin, "postroadctl node add "+host+flags).Stdout
		f.start(host, named(host)+regexp.MustCompile(`join \S+`).FindString(line), setUp)
	}
	f.start("a", named("a")+"init --domain example.test --hostname a.example.test --admin ada", setUp)
	f.keepKeyAndContext("a")
	join("a", "b", " --etcd")
	join("a", "c", " --etcd")

	t.Log("one member has lost its disk")
	f.stop("c")
	f.onVolume("c", "rm -r etcd/member")
	f.start("c", named("c")+"join", "etcd_promoted")

	t.Log("the first host is lost")
	f.burn("a")
	harness.Must(t, f.in("b", "postroad "+recoverInContainer).Says(0, "b is the issuer", "postroadctl node replace a", "postroadctl ca retire"))
	f.refusesLostContext("b")
	join("b", "a", "")
	f.does("b", "postroadctl node replace a --yes")

	t.Log("two of three members are lost")
	f.burn("c")
	f.does("b", "postroad "+recoverInContainer+" --force", "only member of etcd", recovered)
	f.keepBackup("b")

	t.Log("the last member is lost")
	f.keepContextOf("b")
	f.burn("b")
	harness.Must(t, f.in("a", "postroad "+recoverInContainer+" --backup /backups").Says(1, "--foreground"))
	f.start("a", named("a")+recoverInContainer+" --backup /backups --foreground", recovered)
	f.start("a", named("a")+"join", alreadySetUp)
	f.refusesLostContext("a")
	join("a", "b", "")
}
