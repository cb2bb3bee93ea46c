package doctor

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// The judges write their cures for a host with the package. This file rewrites them for Postroad's
// image, which has the two programs and nothing else.

// hostTool matches the programs and paths that the image lacks.
var hostTool = lazyregexp.New("(?m)\\b(systemctl|systemd unit|journalctl|timedatectl|chown|chgrp|chmod|scp|doveadm|openssl|sudo)\\b|" +
	"(^|`)(apt|apt-get|du|install|ls|mkdir|mv|ping|printf|rm|ss) |/var/tmp/|/var/lib/postroad-etcd|packaged service")

// manualPath matches the folders of the manual, and the end of a sentence before them.
var manualPath = lazyregexp.New(`(\. | )(/usr/share/doc/postroad|docs)/`)

// secretCopy matches the copy of the provider's secret, which each start of the container overwrites.
var secretCopy = lazyregexp.New(`/var/lib/postroad/etc/[\w.-]+\.secret`)

// needsHost reports whether a text names a program or a path that the image lacks.
func needsHost(text string) bool { return hostTool().MatchString(text) }

// ForImage rewrites the cures of a node that runs in the image.
func ForImage(findings []*doctorv1.Finding) {
	for _, f := range findings {
		rewriteForImage(f)
	}
}

// forImage rewrites the cures about the cluster. Another host probably runs the image too, but a
// silent one cannot say so, and so its cure keeps the commands for the package.
func (c ClusterFacts) forImage(findings []*doctorv1.Finding) {
	alone := len(c.Nodes)+len(c.Silent) <= 1 && len(c.Members) <= 1
	for _, f := range findings {
		own := alone || slices.Equal(f.GetNodes(), []string{c.Asked}) || f.GetCode() == PathMTU // ping runs on the asked host
		paste := f.GetPaste()
		if _, isObject := appliedObject(paste); rewriteForImage(f) && needsHost(paste) && !own && !isObject {
			f.Cure += " If that host has the package instead, run `" + strings.ReplaceAll(paste, "\n", "`, then `") + "` there."
		}
	}
}

// rewriteForImage reports whether the cure needed something that the image lacks.
func rewriteForImage(f *doctorv1.Finding) bool {
	f.Cure = manualPath().ReplaceAllStringFunc(f.GetCure(), func(path string) string {
		if path[0] == '.' {
			return ". The manual's page "
		}
		return " the manual's page "
	})
	if secretCopy().MatchString(f.GetCure()) {
		cure := strings.TrimSuffix(f.GetCure(), " No restart is needed.")
		f.Cure = asSentence(secretCopy().ReplaceAllString(cure, "the mounted secret file")) + " Then restart the container."
	}
	if object, ok := appliedObject(f.GetPaste()); ok {
		f.Cure = asSentence(f.GetCure()) + addToMountedFile
		f.Paste = object
		return true
	}
	// A command of postroadctl may quote a stranger's text, and it works whatever that says.
	pasteWorks := strings.HasPrefix(f.GetPaste(), "postroadctl ") || !needsHost(f.GetPaste())
	if pasteWorks && !needsHost(f.GetCure()) {
		return false
	}
	rewrite, known := imageCures()[f.GetCode()]
	if known {
		f.Cure, f.Paste = rewrite(f)
	}
	return known
}

func asSentence(cure string) string { return sentence(strings.TrimSuffix(cure, ":")) }

// An imageCure returns the cure and the lines to paste in place of those of a finding.
type imageCure func(*doctorv1.Finding) (cure, paste string)

// instead replaces a cure and its command.
func instead(cure string) imageCure {
	return func(*doctorv1.Finding) (string, string) { return cure, "" }
}

// keeping keeps the words of a cure, and puts more words in place of its command.
func keeping(more string) imageCure {
	return func(f *doctorv1.Finding) (string, string) {
		return strings.TrimSpace(asSentence(f.GetCure()) + " " + more), ""
	}
}

const (
	addToMountedFile = " Add the object to the mounted file, or give it to `postroadctl apply -f -` on standard input."

	mountReadable = "The container runs as user 6910. Outside it, give the mounted file the group 6910 and the mode 0640, or set fsGroup: 6910 in Kubernetes."
	mountWritable = "Mount a volume at that path, not read-only, and give it to user 6910 from outside the container, or set fsGroup: 6910 in Kubernetes."
	inItsLog      = "The container's log says why (`docker logs` or `kubectl logs`)."
	memberData    = "stop its container, move the folder member out of the data of etcd in its volume, and start the container again"
)

// imageCures has an entry for each check that can name something which the image lacks.
func imageCures() map[string]imageCure {
	return map[string]imageCure{
		ACMEFailing:     orderAtOnce,
		BackupCopyFails: instead("Check --backup-folder in the file etcd.env of the container's mounted folder, and that user 6910 may write there. " + inItsLog),
		BackupOverdue:   instead("A member makes backups only while etcd has a majority. Check the host's clock, and look for backup_ in the container's log."),
		Badmail: instead("Copy the folder out of the container, as with `docker cp`, and tell the senders. ID.eml is a message, and ID.json says " +
			"why it is there. Then delete the files in the volume, from outside the container."),
		CAKeyOnHost:    instead("Follow \"How do I take the CA's key out of the container?\" in the manual's page containers.md."),
		CertUnreadable: keeping(mountReadable),
		CertWithdrawn: func(f *doctorv1.Finding) (string, string) {
			return f.GetCure(), strings.Replace(f.GetPaste(), rescueFolder, "/var/lib/postroad/rescued", 1)
		},
		ClockWrong:    instead("A container has the clock of the machine that runs it. Turn on time synchronisation on that machine."),
		ConfigInvalid: keeping(mountReadable),
		DataFolder:    instead(mountWritable),
		DiskFull:      keeping("The disk is that of the container's volume."),
		DiskSlow:      keeping("The container's log has the events spool_disk."),
		DovecotAuth:   instead("Start Dovecot. If it runs, check that its socket is mounted into the container at this path, and that user 6910 may open it."),
		EtcdDown: instead("Start the containers of the members, or publish their ports. Do not move a member's data away while etcd has no majority. " +
			"If most members are lost for good, follow \"How do I recover in a container?\" in the manual's page backup.md."),
		EtcdForeignMember: instead("Upgrade its image to this version. Then " + memberData + ". The member then joins the others again."),
		EtcdMemberDown: instead("Start its container, or publish its ports. " + inItsLog + " If its data is damaged or outdated, " + memberData +
			"; it then fetches the data from the others. " + ifGone),
		LMTP: instead("Start the LMTP server, and check its address in the configuration. A socket must be mounted into the container, " +
			"and user 6910 must be able to open it. The image cannot deliver to the users of a host."),
		MailFolder: instead(mountWritable),
		Milter:     keeping("A socket must be mounted into the container, and 127.0.0.1 is the container itself."),
		NodeCloned: instead("Stop and remove the container of the copy; it is usually the one that started later. The finding ends two minutes afterwards. " +
			"To use the copy as a host of its own, give it a new volume and add it with `postroadctl node add`."),
		NodeKilled: instead("The node cannot see what has ended it. The likely causes are the container's memory limit, a liveness probe and a crash. " +
			"Outside the container, read `docker inspect` and `docker logs`, or `kubectl describe pod` and `kubectl logs --previous`."),
		NodeSilent: instead("Check that its container runs, and start it if it does not. " + inItsLog +
			" If the node runs, publish its admin port, or correct adminAddress of its Server."),
		PasswordFile: keeping(mountReadable),
		PathMTU: instead("Let ICMP \"fragmentation needed\" through the firewalls on that path, or clamp the MSS on its router. " +
			"Check too that the container's network has no larger MTU than the machine's."),
		PortTaken: instead("Give the listener another port or address. If the container uses the machine's network, stop the program that has the port. " +
			"If permission is denied, start the container with `--sysctl net.ipv4.ip_unprivileged_port_start=0`, or publish a port above 1023 in its place."),
		LMTPUser:        instead("Add the user to the mailbox store under this address, or delete the Recipient."),
		StrictIgnored:   instead("An etcd of your own cannot enforce the setting. For `postroad etcd`, replace its container with one of this version."),
		WebhookUnusable: instead("Write whsec_ and then 32 random bytes in base64 into the mounted file, and give that secret to the receiver too."),
		WindowsAuth:     instead("The image has no winbind, so it cannot check NTLM. Let the clients use Kerberos, or run the package on a host of the domain."),
	}
}

func orderAtOnce(f *doctorv1.Finding) (cure, paste string) {
	return strings.Replace(f.GetCure(), "run this on the node's host:", "delete this file in the volume, from outside the container:", 1),
		strings.TrimPrefix(f.GetPaste(), "rm ")
}

// PatchedObject returns the object that the command of a finding changes, if that is `postroadctl patch`.
func PatchedObject(f *doctorv1.Finding) (key directory.Key, ok bool) {
	key.Kind, key.Name, _ = strings.Cut(f.GetObject(), "/")
	return key, strings.HasPrefix(f.GetPaste(), directory.PatchCommand(key)+" ")
}

// InMountedFile rewrites the cure for a [PatchedObject] that only its mounted file can change.
func InMountedFile(f *doctorv1.Finding, file string) {
	key, _ := PatchedObject(f)
	changes := strings.TrimPrefix(f.GetPaste(), directory.PatchCommand(key)+" ")
	f.Cure = asSentence(f.GetCure()) + " " + key.String() + " comes from the mounted file " + file + ", so make this change in its spec there: " + changes
	if strings.HasSuffix(changes, "=") {
		f.Cure += " (remove the field)"
	}
	f.Paste = ""
}
