package cure

import (
	"cmp"
	"path"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail/provider"
)

// podSecrets is the folder in which the chart mounts the key KEY of the Secret NAME as NAME/KEY.
const podSecrets = "/run/secrets/postroad/"

// initConnector is the connector that `postroad init` creates, and the only one that `postroad reconfigure` changes.
const initConnector = "internet"

// draftFile is where the administrator saves a new secret, which keeps it off the command line and out of the shell's history.
const draftFile = "provider.secret"

// ReplaceSecret returns the fix that gives a node a new secret in place of the one that it reads from a file.
// connector is empty if the secret is not that of a connector.
func ReplaceSecret(at container.Place, connector, file string) Fix {
	return replace(at, connector, file, "the new value")
}

// WrongPassword returns the fix for a password that a smart host has refused. It names the user, who may be wrong too.
func WrongPassword(at container.Place, connector, file, user string) Fix {
	return replace(at, connector, file, "the correct password of "+user)
}

func replace(at container.Place, connector, file, secret string) Fix {
	const restart = ", and restart the container if your editor has replaced the file"
	save := "save " + secret + " in the file " + draftFile + ", and run this command"
	name, key, mounted := secretKey(file)
	switch {
	case at.Kind == container.Pod && mounted:
		return Fix{save + ", which reaches the pods within about two minutes", replaceKey(at, name, key)}
	case at.Kind == container.Pod:
		return Fix{Steps: "put " + secret + " into a Kubernetes Secret, list that Secret in secrets in the values of the chart, and name " +
			podSecrets + "NAME/KEY in place of " + file}
	case at.Kind == container.Image && isCopy(at, file): // A container cannot see the path of a mounted file on its machine.
		return Fix{Steps: "write " + secret + " into the file that is mounted as POSTROAD_PROVIDER_SECRET_FILE" + restart}
	case at.Kind == container.Image:
		return Fix{Steps: "write " + secret + " into the file that is mounted as " + file + restart}
	case followsInit(at, connector, file):
		return Fix{save + " on each server that uses it", "sudo postroad reconfigure --provider-secret-file " + draftFile}
	}
	return Fix{"enter " + secret + " with this command on each server that uses it", "sudoedit " + syntax.ShellWord(file)}
}

// replaceKey is a command that leaves the other keys of the Secret alone, and keeps the value off the command line.
func replaceKey(at container.Place, name, key string) string {
	kubectl := "kubectl -n " + cmp.Or(at.Namespace, "NAMESPACE")
	return kubectl + " create secret generic " + name + " --from-file " + key + "=" + draftFile + " --dry-run=client -o json | " +
		kubectl + " patch secret " + name + " --type merge --patch-file /dev/stdin"
}

// secretKey returns the Kubernetes Secret and the key that a file of a pod shows. Their names need no quotes in a command.
func secretKey(file string) (name, key string, ok bool) {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	rest, inFolder := strings.CutPrefix(file, podSecrets)
	name, key, _ = strings.Cut(rest, "/")
	return name, key, inFolder && name != "" && key != "" && strings.Trim(name+key, allowed) == ""
}

// isCopy reports whether a file is the copy that `postroad init` keeps of the provider's secret.
// init names that copy after a preset or after the smart host, and adds a digest for each identity after the first.
func isCopy(at container.Place, file string) bool {
	stem, isSecret := strings.CutSuffix(path.Base(file), ".secret")
	if at.Kind == container.Image && !at.OwnEtc {
		return isSecret && path.Dir(file) == container.OneVolume().Etc
	}
	if i := strings.LastIndexByte(stem, '-'); i >= 0 && isDigest(stem[i+1:]) {
		stem = stem[:i]
	}
	stem = strings.TrimSuffix(strings.TrimSuffix(stem, "-oauth"), "-certificate")
	named := provider.Named(stem).Name != "" || strings.Contains(stem, ".")
	return isSecret && named && path.Dir(file) == container.Packaged().Etc
}

func isDigest(word string) bool {
	return len(word) == 8 && strings.Trim(word, "0123456789abcdef") == ""
}

// followsInit reports whether the flags of `postroad init` describe a connector, which reads its secret from a file.
func followsInit(at container.Place, connector, file string) bool {
	return connector == initConnector && isCopy(at, file)
}

// Unreadable returns the fix for a secret whose file is missing or empty, or holds something else.
func Unreadable(at container.Place, connector, file string) Fix {
	f := ReplaceSecret(at, connector, file)
	name, _, mounted := secretKey(file)
	switch {
	case at.Kind == container.Pod && mounted:
		f.Steps = "check that the Secret " + name + " is listed in secrets in the values of the chart, " + f.Steps
	case at.Kind == container.Image:
		f.Steps = "give the mounted file " + imageAccess + ", " + f.Steps
	case at.Kind == container.Package && !followsInit(at, connector, file): // sudoedit would create a missing file that everybody can read.
		return Fix{Steps: "write the new value into " + file + " on each server that uses it, and give the file " + HostAccess}
	}
	return f
}
