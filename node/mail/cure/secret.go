package cure

import (
	"cmp"
	"path"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/mail/provider"
)

// podSecrets is the folder in which the chart mounts the key KEY of the Secret NAME as NAME/KEY.
const podSecrets = "/run/secrets/postroad/"

// ReplaceSecret returns the steps that give a node a new secret in place of the one that it reads from a file.
// They are a clause that begins in lower case, and any command in them stands between backticks.
func ReplaceSecret(at container.Place, file string) string {
	name, key, mounted := secretKey(file)
	switch {
	case at.Kind == container.Pod && mounted:
		return "save the new value in a file FILE, and run `" + replaceKey(at, name, key) + "`; the pods get it within about two minutes, without a restart"
	case at.Kind == container.Pod:
		return "put the new value into a Kubernetes Secret, list that Secret in secrets in the values of the chart, and name " +
			podSecrets + "NAME/KEY in place of " + file
	case at.Kind == container.Image && isCopy(at, file):
		return "write the new value into the file that is mounted as POSTROAD_PROVIDER_SECRET_FILE, and restart the container if your editor has replaced the file"
	case at.Kind == container.Image:
		return "write the new value into the file that is mounted as " + file + ", and restart the container if your editor has replaced the file"
	case isCopy(at, file):
		return "save the new value in a file FILE, and run `sudo postroad reconfigure --provider-secret-file FILE` on each server that uses it; " +
			"for a connector other than the one that init created (internet), write the new value into " + file + " instead"
	}
	return "write the new value into " + file + " on each server that uses it; no restart is needed"
}

// replaceKey is a command that leaves the other keys of the Secret alone, and keeps the value off the command line.
func replaceKey(at container.Place, name, key string) string {
	kubectl := "kubectl -n " + cmp.Or(at.Namespace, "NAMESPACE")
	return kubectl + " create secret generic " + name + " --from-file " + key + "=FILE --dry-run=client -o json | " +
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
// init names that copy after a preset or after the smart host. An administrator may have chosen such a name too,
// so the steps for the package also cover that case.
func isCopy(at container.Place, file string) bool {
	stem, isSecret := strings.CutSuffix(path.Base(file), ".secret")
	if at.Kind == container.Image && !at.OwnEtc {
		return isSecret && path.Dir(file) == container.OneVolume().Etc
	}
	stem = strings.TrimSuffix(strings.TrimSuffix(stem, "-oauth"), "-certificate")
	named := provider.Named(stem).Name != "" || strings.Contains(stem, ".")
	return isSecret && named && path.Dir(file) == container.Packaged().Etc
}

// Unreadable returns the steps for a secret whose file is missing, empty or closed to the node.
func Unreadable(at container.Place, file string) string {
	name, _, mounted := secretKey(file)
	switch {
	case at.Kind == container.Pod && mounted:
		return "check that the Secret " + name + " is listed in secrets in the values of the chart, " + ReplaceSecret(at, file)
	case at.Kind == container.Image:
		return "let the group 6910 read the mounted file, " + ReplaceSecret(at, file)
	case at.Kind == container.Package && !isCopy(at, file):
		return "let the node's user read the file, and " + ReplaceSecret(at, file)
	}
	return ReplaceSecret(at, file)
}
