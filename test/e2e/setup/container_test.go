//go:build integration

package setup

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const patience = 2 * time.Minute

// engine runs the lines of the manual in Docker, on an internal network whose gateway is the test.
type engine struct {
	t *testing.T
	// name is that of the network, of the container, and the beginning of the volumes' names.
	name, subnet, folder string
	authority            *standin.Authority
	names                *harness.DNS
	starts               int
}

func newEngine(t *testing.T, number int) *engine {
	if *image == "" {
		t.Skip("needs Docker and -image; `make test-all PART=compose` runs it")
	}
	t.Parallel()
	e := &engine{t: t, name: fmt.Sprintf("postroad-test-%d-%d", os.Getpid(), number), subnet: fmt.Sprint("10.1.", 200+number), folder: t.TempDir(),
		authority: standin.NewAuthority(t)}
	e.sh("docker network create --internal --subnet " + e.subnet + ".0/24 " + e.name).OK(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(e.log())
		}
		e.sh("docker rm -fv relay; docker volume rm $(docker volume ls -qf name=" + e.name + ")")
		e.sh("docker network rm " + e.name).OK(t)
	})
	e.names = harness.StartDNS(t, fmt.Sprintf(`
example.com. MX 0 example-com.mail.protection.outlook.com.
example-com.mail.protection.outlook.com. A %[1]s.1
smtp.office365.com. A %[1]s.1
%[2]s. A %[1]s.1
`, e.subnet, standin.MicrosoftLogin))
	questions, err := net.ListenPacket("udp", e.subnet+".1:53")
	harness.Must(t, err)
	go func() { _ = dns.ActivateAndServe(nil, questions, e.names) }()
	t.Cleanup(func() { _ = questions.Close() })
	e.write("resolv.conf", "nameserver "+e.subnet+".1\n")
	return e
}

// resolverMount makes a container ask the test's name server directly. With --dns it would ask Docker's resolver, which may
// forward nothing on an internal network (CVE-2024-29018).
func (e *engine) resolverMount() string {
	return filepath.Join(e.folder, "resolv.conf") + ":/etc/resolv.conf:ro"
}

var containerName = regexp.MustCompile(`(\s)relay(\s|:|;|$)`)

// sh runs a line with the test's names in place of the page's. Each container gets a new address, and trusts the stand-ins.
func (e *engine) sh(line string) harness.Result {
	e.t.Helper()
	if strings.Contains(line, "docker run") {
		e.starts++
	}
	line = strings.NewReplacer(
		"docker run", fmt.Sprintf("docker run --network %s --ip %s -v %s -v %s:/etc/ssl/certs/ca-certificates.crt:ro", e.name, e.address(), e.resolverMount(), e.authority.File),
		"-p 25:25", "", "-v postroad", "-v "+e.name, " postroad init", " "+*image+" init",
	).Replace(containerName.ReplaceAllString(line, "${1}"+e.name+"$2"))
	return harness.Command(e.t, "", "sh", "-c", "cd "+e.folder+" && "+line)
}

func (e *engine) address() string { return fmt.Sprint(e.subnet, ".", 10+e.starts) }

func (e *engine) log() string { return e.sh("docker logs relay 2>&1").Stdout }

func (e *engine) prints(command string) func() string {
	return func() string { return e.sh("docker exec relay postroadctl " + command + " 2>&1").Stdout }
}

// write replaces a file by renaming, as editors do.
func (e *engine) write(name, text string) {
	path := filepath.Join(e.folder, name)
	harness.Must(e.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path+"~", []byte(text), 0o644), os.Rename(path+"~", path)))
}

// start replaces the container, and waits until Docker calls it healthy.
func (e *engine) start(line string) {
	e.t.Helper()
	e.sh("docker stop relay; docker rm relay")
	e.sh(line).OK(e.t)
	e.awaitHealth()
}

func (e *engine) awaitHealth() {
	e.t.Helper()
	harness.Shows(e.t, patience, func() string {
		return e.sh("docker inspect -f 'is {{.State.Health.Status}} after {{.RestartCount}} restarts' relay").Stdout
	}, "is healthy after 0 restarts")
}

func (e *engine) serve(p *standin.Provider, port string) {
	p.Serve(e.t, e.listen(port), e.authority)
}

func (e *engine) listen(port string) net.Listener {
	l, err := net.Listen("tcp", e.subnet+".1:"+port)
	harness.Must(e.t, err)
	return l
}

func (e *engine) send(id string) error {
	return harness.SendLetter(e.t, e.address()+":25", "scan@mfp3.local", id, "A scan.", "pat@partner.example")
}

func (e *engine) arrives(p *standin.Provider, id string) {
	e.t.Helper()
	harness.Arrives(e.t, patience, func() (all []string) {
		for _, m := range p.Accepted() {
			all = append(all, "<"+m.From+">\n"+m.Content)
		}
		return all
	}, "<devices@example.com>", "Subject: "+id)
}

const applied = "doctor --one --all --check config-not-applied"

// blocks returns the blocks of one language below a heading of a page.
func blocks(t *testing.T, page, heading, language string) (all []string) {
	_, text, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs", page)), "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	for _, b := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		all = append(all, strings.ReplaceAll(b[1], "\\\n", ""))
	}
	if len(all) == 0 {
		t.Fatalf("%s has no %s below %q", page, language, heading)
	}
	return all
}

// relayRecipe returns a relay whose provider is in a mounted file, as earlier versions of the page had it.
func relayRecipe(t *testing.T) (file, command string) {
	return harness.ReadFile(t, "testdata/mounted-relay.yaml"), `docker run -d --name relay --restart unless-stopped --read-only --cap-drop ALL -p 25:25 ` +
		`-v "$PWD/postroad:/etc/postroad:ro" -v postroad:/var/lib/postroad -e POSTROAD_TYPE=relay -e POSTROAD_DOMAIN=example.com ` +
		`-e POSTROAD_HOSTNAME=relay.example.com -e POSTROAD_ADMIN=ada -e POSTROAD_RELAY_NETWORKS=10.1.0.0/16 postroad init`
}

const oauthConnector = `kind: SMTPConnector
name: internet
spec:
  addressSpaces: ["SMTP:*"]
  preset: microsoft365-submission
  credentials:
    user: devices@example.com
    oauth: {tenant: ` + standin.Tenant + `, clientId: ` + standin.ClientID + `, secretFile: /etc/postroad/entra.secret}
`

func TestContainerFollowsAFile(t *testing.T) {
	e := newEngine(t, 1)
	file, run := relayRecipe(t)
	const path, schedule = "postroad/organization.yaml", "---\n{kind: Schedule, name: night, spec: {open: [\"Mon-Fri 20:00-23:00\"]}}\n"
	tenant := standin.Microsoft365Connector("example.com")
	tenant.ListedAddress = true
	e.serve(tenant, "25")

	// A bad file stops the first start, and its flags bind no later one.
	e.write(path, strings.Replace(file, "[relay]", "[nobody]", 1))
	r := e.sh(strings.NewReplacer("-d ", "--rm ", "--restart unless-stopped", "", "=ada", "=bob").Replace(run))
	harness.Must(t, r.Says(1, "/etc/postroad/organization.yaml", "localBridgeheads", "nobody"))

	e.write(path, file)
	e.start(run)
	harness.Must(t, e.send("first"))
	e.arrives(tenant, "first")
	harness.Shows(t, patience, e.log, "Applied /etc/postroad/organization.yaml")
	for line := range strings.Lines(blocks(t, "containers.md", "Run commands", "sh")[0]) {
		e.sh(line).OK(t)
	}
	if r := e.sh("docker exec relay postroadctl delete MailRule one-sender"); r.Code == 0 || !strings.Contains(r.Stderr, "/etc/postroad/organization.yaml") {
		t.Errorf("an object of the file is not protected: %v", r)
	}

	// The file gains an object, is emptied, and is still bad at a restart.
	e.write(path, file+schedule)
	harness.Shows(t, patience, e.prints("get Schedule"), "night")
	e.write(path, "")
	harness.Shows(t, patience, e.prints(applied), "FAIL", "holds no object")
	e.start(run)
	harness.Shows(t, patience, e.prints(applied), "FAIL", "holds no object")
	harness.Must(t, e.send("second"))
	e.arrives(tenant, "second")
	e.write(path, file)
	harness.Shows(t, patience, e.log, "Schedule/night deleted")
	harness.Shows(t, patience, e.prints(applied), "waits to be applied")

	// A stop counts the waiting mail, and needs no SIGKILL.
	tenant.Refuse(standin.AtMail, "451 4.3.2 Try again later")
	harness.Must(t, e.send("third"))
	r = e.sh("exec 2>&1\n" + blocks(t, "containers.md", "Stop the container", "sh")[0]).OK(t)
	harness.Has(t, r.Stdout, "Stopped. Messages queued for the next start: 1.")
	harness.Has(t, e.sh("docker inspect -f 'exit {{.State.ExitCode}}' relay").Stdout, "exit 0")

	// The same volume gets other flags, settings of the node, and a secret as Kubernetes mounts it.
	mailbox := standin.Microsoft365Submission()
	mailbox.Tokens = new(standin.Tokens)
	mailbox.Tokens.Serve(t, e.listen("443"), e.authority)
	e.serve(mailbox, "587")
	_, rule, _ := strings.Cut(file, "---\n")
	e.write(path, oauthConnector+"---\n"+rule)
	e.write("postroad/node.yaml", "metrics: 0.0.0.0:9700\n")
	e.write("postroad/etcd.env", "POSTROAD_ETCD=--backup-folder /backups\n")
	e.sh("install -d -o 6910 backups").OK(t)
	e.write("postroad/..data/entra.secret", standin.Secret+"\n")
	e.sh("cd postroad && ln -s ..data/entra.secret . && chgrp 6910 entra.secret && chmod 640 entra.secret").OK(t)
	e.start(strings.NewReplacer("10.1.0.0/16", "10.1.0.0/16,10.2.0.0/16", "=ada", "=bob", "-d ", "-d -v $PWD/backups:/backups ").Replace(run))
	harness.AwaitPort(t, e.address()+":9700")
	harness.Shows(t, patience, func() string { return e.sh("find backups -type f").Stdout }, "backups/")
	harness.Shows(t, patience, e.prints("get VirtualServer mx -o yaml"), "10.2.0.0/16")
	harness.Shows(t, patience, e.prints("get Organization -o yaml"), "postmaster: bob@example.com")
	harness.Shows(t, patience, e.prints(applied), "waits to be applied")
	harness.Shows(t, patience, e.log, "SMTPConnector/internet")
	harness.Must(t, e.send("fourth"))
	e.arrives(mailbox, "fourth")

	e.start(strings.Replace(run, "-e ", "-e POSTROAD_FILE=none -e ", 1))
	harness.Eventually(t, patience, func() error { return e.sh("docker exec relay postroadctl delete MailRule one-sender").Err() })
}

// A container with a volume for each folder keeps its files there, and survives a node.yaml that belongs to root.
func TestContainerWithThreeVolumes(t *testing.T) {
	e := newEngine(t, 2)
	const run = `docker run -d --name relay --hostname mail.example.com --restart unless-stopped --stop-timeout 100 --cap-drop ALL --read-only ` +
		`--tmpfs /run/postroad:uid=6910,gid=6910,mode=700 -v postroad-etc:/etc/postroad -v postroad-data:/var/lib/postroad ` +
		`-v postroad-etcd:/var/lib/postroad-etcd postroad init --foreground --domain example.com --hostname mail.example.com --admin ada`
	e.start(run)
	harness.Shows(t, patience, e.log, setUp)
	e.sh("docker cp relay:/etc/postroad/organization.yaml . && docker exec -i relay postroadctl apply -f - < organization.yaml").OK(t)

	e.sh("docker cp relay:/etc/postroad/node.yaml . && echo 'metrics: 0.0.0.0:9700' >> node.yaml && docker cp node.yaml relay:/etc/postroad/").OK(t)
	e.start(run)
	harness.AwaitPort(t, e.address()+":9700")
	e.sh("chmod 600 node.yaml && docker cp node.yaml relay:/etc/postroad/").OK(t)
	e.start(run)
	harness.AwaitPort(t, e.address()+":9700")
	harness.Shows(t, patience, e.prints(applied), "FAIL", "node.yaml: permission denied", "chmod 644")
}

// A single mounted file works, and the container says what it cannot see or keep.
func TestContainerWithoutFolderAndVolume(t *testing.T) {
	e := newEngine(t, 3)
	file, run := relayRecipe(t)
	e.write("organization.yaml", file)
	e.start(strings.NewReplacer("/postroad:/etc/postroad", "/organization.yaml:/etc/postroad/organization.yaml", "-v postroad:", "-v ").Replace(run))
	harness.Shows(t, patience, e.log, "WARNING: THE SPOOL IS ON AN ANONYMOUS VOLUME", "Applied /etc/postroad/organization.yaml")
	harness.Shows(t, patience, e.prints("doctor --one --check spool-not-persistent"), "WARN", "anonymous volume")
	e.write("organization.yaml", file+"\n")
	harness.Shows(t, patience, e.prints(applied), "FAIL", "which still sees the old file")
}
