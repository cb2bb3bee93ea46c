package steward

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// secretKey is a file of a mounted Secret, with the value that names it.
type secretKey struct{ value, secret, key string }

// secretKeys returns the files of Secrets that the values name.
func (v values) secretKeys() []secretKey {
	all := slices.Concat(keysIn("providerSecretFile", v.ProviderSecretFile), keysIn("channelUrlFile", v.ChannelURLFile))
	for _, w := range v.written() {
		all = append(all, keysIn("objects: "+w.Kind+"/"+w.Name, w.Spec)...)
	}
	return slices.Compact(all)
}

func keysIn(value string, part any) (all []secretKey) {
	switch part := part.(type) {
	case string:
		if path, found := strings.CutPrefix(part, secretsFolder+"/"); found {
			secret, key, _ := strings.Cut(path, "/")
			return []secretKey{{value, secret, key}}
		}
	case []any:
		for _, item := range part {
			all = append(all, keysIn(value, item)...)
		}
	case map[string]any:
		for _, field := range slices.Sorted(maps.Keys(part)) {
			all = append(all, keysIn(value, part[field])...)
		}
	}
	return all
}

// checkMounts names each Secret that the values use and that the pod does not have in folder.
func (v values) checkMounts(folder string) (err error) {
	for _, k := range v.secretKeys() {
		if _, missing := os.Stat(filepath.Join(folder, k.secret)); missing != nil {
			err = errors.Join(err, fmt.Errorf("%s: the pods do not mount the Secret %s; add %s to the value secrets", k.value, k.secret, k.secret))
		}
	}
	return err
}

// absentKeys names each file that the values use and that its mounted Secret lacks. The Secret of tlsSecret is
// left out, because cert-manager may make it only after the installation.
func (v values) absentKeys(folder string) (err error) {
	for _, k := range v.secretKeys() {
		if _, missing := os.Stat(filepath.Join(folder, k.secret, k.key)); missing != nil && k.secret != v.TLSSecret {
			err = errors.Join(err, fmt.Errorf("%s: the Secret %s does not exist in this namespace, or lacks the key %s; create it, or correct the name",
				k.value, k.secret, k.key))
		}
	}
	return err
}

// checkSignIns refuses a connector that signs in elsewhere, or in another way, with the file that it used before.
// Kubernetes brings a Secret to each pod at another time than the values, so one of the two providers would get the
// other's secret. The name of a new file is part of the connector, and so changes at the same moment as the rest.
func checkSignIns(next, stored []*directoryv1.Object) (err error) {
	for _, o := range next {
		i := slices.IndexFunc(stored, func(s *directoryv1.Object) bool { return directory.KeyOf(s) == directory.KeyOf(o) })
		if i < 0 || o.GetSmtpConnector() == nil {
			continue
		}
		before, after := stored[i].GetSmtpConnector(), o.GetSmtpConnector()
		file := cmp.Or(before.GetCredentials().GetPasswordFile(), before.GetCredentials().GetOauth().GetSecretFile())
		kept := slices.ContainsFunc(directory.FilesOf(o), func(f directory.NamedFile) bool {
			return f.Path == file && !strings.HasPrefix(f.Field, "dequeue.") // That sign-in is at a host of its own.
		})
		if what := changedSignIn(before, after); what != "" && kept {
			err = errors.Join(err, fmt.Errorf("%s: %s changes, but the secret is still in %s, which the pods use for the earlier sign-in; "+
				"leave the earlier secret there, put the secret for the new sign-in under a new key, and name its file in providerSecretFile "+
				"or in your own connector", directory.KeyOf(o), what, file))
		}
	}
	return err
}

// changedSignIn names a difference by which another party would see the secret, or returns "". Another user, tenant or client ID
// is none, because the correction of a mistyped one must keep its secret.
func changedSignIn(before, after *directoryv1.SMTPConnector) string {
	was, is := before.GetCredentials(), after.GetCredentials()
	switch {
	case before.GetPreset() != after.GetPreset() && (was.GetOauth() == nil || is.GetOauth() == nil): // a client secret goes only to Entra
		return "the provider"
	case (was.GetOauth() == nil) != (is.GetOauth() == nil):
		return "the way to sign in"
	case was.GetOauth() == nil && !shareHost(before.GetSmartHosts(), after.GetSmartHosts()):
		return "the smart host"
	}
	return ""
}

// shareHost reports whether two lists of smart hosts lead to the same provider. A further host or another port does.
func shareHost(before, after []string) bool {
	host := func(s string) string {
		if i := strings.LastIndex(s, ":"); i > strings.LastIndex(s, "]") {
			s = s[:i]
		}
		return strings.ToLower(strings.Trim(s, "[]"))
	}
	isKept := func(b string) bool {
		return slices.ContainsFunc(after, func(a string) bool { return host(a) == host(b) })
	}
	return len(before)+len(after) == 0 || slices.ContainsFunc(before, isKept)
}
