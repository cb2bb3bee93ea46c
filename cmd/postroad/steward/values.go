package steward

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/cmd/postroad/setup"
	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// The keys of the chart's ConfigMap.
const (
	settingsKey = "settings.yaml"
	objectsKey  = "objects.yaml"
)

// values is the content of the ConfigMap.
type values struct {
	settings
	own    string // the further objects
	digest string
	// err says why the ConfigMap cannot be used at all.
	err error
}

// settings has the values of the chart under their own names.
type settings struct {
	Domain             string   `json:"domain"`
	Hostname           string   `json:"hostname"`
	Admin              string   `json:"admin"`
	Provider           string   `json:"provider"`
	SmartHost          string   `json:"smartHost"`
	Sender             string   `json:"sender"`
	ProviderUser       string   `json:"providerUser"`
	ProviderTenant     string   `json:"providerTenant"`
	ProviderClientID   string   `json:"providerClientId"`
	ProviderRegion     string   `json:"providerRegion"`
	ProviderSecretFile string   `json:"providerSecretFile"`
	RelayNetworks      []string `json:"relayNetworks"`
	Channel            string   `json:"channel"`
	ChannelTo          string   `json:"channelTo"`
	ChannelURLFile     string   `json:"channelUrlFile"`
	TLSSecret          string   `json:"tlsSecret"`
	ConsoleNames       []string `json:"consoleNames"`
}

// valuesOf refuses a setting that it does not know. It comes from a newer chart, whose pods will apply it.
func valuesOf(m *kube.ConfigMap) (v values) {
	if m == nil {
		return values{err: errors.New("the ConfigMap does not exist")}
	}
	v.own = m.Data[objectsKey]
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", m.Data[settingsKey], v.own))
	v.digest = hex.EncodeToString(sum[:16])
	if err := yaml.UnmarshalStrict([]byte(m.Data[settingsKey]), &v.settings); err != nil {
		v.err = fmt.Errorf("%s: %w", settingsKey, err)
	}
	return v
}

// publicNames is the host name for certificates, unless it is no valid name.
func (v values) publicNames() []string {
	if mail.CheckDomain(v.Hostname) != nil || strings.ContainsFunc(v.Hostname, func(r rune) bool { return r > '~' }) {
		return nil
	}
	return []string{v.Hostname}
}

// objects returns the configuration of all pods, without their Servers. An empty organization is taken from the domain.
// stored are those of [storedObjects], and there are none before the organisation is founded.
func (v values) objects(ctx context.Context, r release, organization string, stored ...*directoryv1.Object) ([]*directoryv1.Object, error) {
	if v.err != nil {
		return nil, v.err
	}
	if err := v.checkMounts(secretsFolder); err != nil {
		return nil, err
	}
	a := v.answers(r, organization)
	basic, errBasic := v.basicObjects(ctx, a, stored)
	own, errOwn := v.ownObjects(r)
	if err := errors.Join(errBasic, errOwn); err != nil {
		return nil, err
	}
	if name := organizationIn(own); name != "" && name != organizationIn(basic) {
		return nil, fmt.Errorf("objects: the Organization is called %s, and not %s", organizationIn(basic), name)
	}
	all := a.Wanted(setup.Sources{Basic: basic, Own: own, Written: document.OrganizationFields([]byte(v.own)), Stored: stored})
	return all, directory.CheckRequest(all)
}

func (v values) answers(r release, organization string) *setup.Answers {
	return &setup.Answers{Organization: organization, Server: r.pod(0), Group: routingGroup, Domain: v.Domain, Hostname: v.Hostname, Admin: v.Admin,
		Provider: v.Provider, SmartHost: v.SmartHost, Sender: v.Sender, ProviderUser: v.ProviderUser, ProviderTenant: v.ProviderTenant,
		ProviderClientID: v.ProviderClientID, ProviderRegion: v.ProviderRegion, ProviderSecretFile: v.ProviderSecretFile,
		RelayNetworks: strings.Join(v.RelayNetworks, ","), Channel: v.Channel, ChannelTo: v.ChannelTo, ChannelURLFile: v.ChannelURLFile}
}

// basicObjects are those of `postroad init` for a relay, without its Server.
func (v values) basicObjects(ctx context.Context, a *setup.Answers, stored []*directoryv1.Object) ([]*directoryv1.Object, error) {
	objs, err := a.RelayObjects(ctx, stored)
	if err != nil {
		return nil, errors.New(flagName().ReplaceAllStringFunc(err.Error(), valueName))
	}
	for _, o := range objs {
		if listener := o.GetVirtualServer(); listener != nil {
			v.expose(listener, a.Hostname)
		} else if channel := o.GetChannel(); channel != nil {
			channel.Servers = nil // a heartbeat says that any pod is alive
		}
	}
	return slices.DeleteFunc(objs, func(o *directoryv1.Object) bool { return o.GetServer() != nil }), nil
}

// expose gives a virtual server the public name, the certificate and the API that the chart's Service has.
func (v values) expose(listener *directoryv1.VirtualServer, hostname string) {
	listener.Fqdn = hostname
	if v.TLSSecret != "" {
		folder := filepath.Join(secretsFolder, v.TLSSecret)
		listener.Tls = &directoryv1.ServerTLS{CertificateFile: folder + "/tls.crt", KeyFile: folder + "/tls.key"}
	}
	if listener.GetPreset() == directoryv1.Preset_PRESET_SUBMISSION {
		listener.Api = &directoryv1.SubmissionAPI{Bindings: []string{":" + strconv.Itoa(portAPI)}}
	}
}

var flagName = lazyregexp.New(`--[a-z]+(-[a-z]+)*`)

// valueName turns a flag such as --smart-host into the value smartHost.
func valueName(flag string) string {
	words := strings.Split(strings.TrimPrefix(flag, "--"), "-")
	for i := 1; i < len(words); i++ {
		words[i] = strings.ToUpper(words[i][:1]) + words[i][1:]
	}
	return strings.Join(words, "")
}

func (v values) decodeOwn() ([]*directoryv1.Object, error) {
	if strings.TrimSpace(v.own) == "" {
		return nil, nil
	}
	return document.DecodeYAML(strings.NewReader(v.own), "objects")
}

func (v values) ownObjects(r release) ([]*directoryv1.Object, error) {
	objs, err := v.decodeOwn()
	if err != nil {
		return nil, err
	}
	for _, o := range objs {
		if _, isPod := r.ordinal(o.GetMetadata().GetName()); isPod && o.GetServer() != nil {
			return nil, fmt.Errorf("objects: %s comes and goes with its pod; leave it out, and change it with 'postroadctl patch'", directory.KeyOf(o))
		}
		if pod := r.laterPodIn(o); pod != "" {
			return nil, fmt.Errorf("objects: %s names the pod %s, which then could not leave; name no server, or only %s", directory.KeyOf(o), pod, r.pod(0))
		}
		o.Metadata.Revision = 0 // the values are the only truth
		err = errors.Join(err, document.ReadSecret(o))
	}
	return objs, err
}

// laterPodIn returns a pod other than the first that the spec of an object names, or "".
func (r release) laterPodIn(o *directoryv1.Object) string {
	spec, _ := protojson.Marshal(&directoryv1.Object{Spec: o.GetSpec()}) // it has come from JSON
	for text := range strings.SplitSeq(string(spec), `"`) {
		if n, isPod := r.ordinal(text); isPod && n > 0 {
			return text
		}
	}
	return ""
}

func organizationOf(objs []*directoryv1.Object) *directoryv1.Object {
	if i := slices.IndexFunc(objs, func(o *directoryv1.Object) bool { return o.GetOrganization() != nil }); i >= 0 {
		return objs[i]
	}
	return nil
}

func organizationIn(objs []*directoryv1.Object) string {
	return organizationOf(objs).GetMetadata().GetName()
}

// secretsDigest changes when kubelet has brought a new version of a mounted Secret.
func secretsDigest() (digest [sha256.Size]byte) {
	paths, _ := filepath.Glob(secretsFolder + "/*/[^.]*") // the pattern is valid
	for _, path := range paths {
		content, _ := os.ReadFile(path) // an apply that needs the file says what is wrong with it
		digest = sha256.Sum256(fmt.Appendf(digest[:], "%q%q", path, content))
	}
	return digest
}
