package setup

import (
	"bytes"
	"cmp"
	_ "embed"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"sigs.k8s.io/yaml"
)

const organizationFile = "organization.yaml"

//go:embed organization.yaml.tmpl
var organizationTemplate string

// At is the address at which other hosts reach a port of the first host.
func (a Answers) At(port string) string {
	return net.JoinHostPort(cmp.Or(a.Address, a.Hostname), port)
}

// organization is the text of the organisation file, which will be stored at path.
func (a Answers) organization(path string) ([]byte, error) {
	t, err := template.New(organizationFile).Funcs(template.FuncMap{
		"name": yamlText,
		"list": func(s string) string { return `"` + strings.ReplaceAll(s, ", ", `", "`) + `"` },
	}).Parse(organizationTemplate)
	if err != nil {
		return nil, err
	}
	channel := filepath.Join(filepath.Dir(path), a.channelCopy())
	secret := filepath.Join(filepath.Dir(path), a.secretFile())
	if a.secretsInPlace {
		channel = strconv.Quote(a.ChannelURLFile)
		secret = strconv.Quote(a.ProviderSecretFile)
	}
	var text bytes.Buffer
	err = t.Execute(&text, struct {
		Answers
		ChannelFile string
		SecretFile  string
		Relay       bool
		Roles       []string // the addresses that RFC 2142 expects of a domain
	}{a, channel, secret, a.Type == TypeRelay, slices.DeleteFunc([]string{"postmaster", "abuse"}, func(r string) bool { return r == a.Admin })})
	return text.Bytes(), err
}

// yamlText quotes a name that YAML would read as something else, such as no or 007.
func yamlText(s string) string {
	text, _ := yaml.Marshal(s) // a string always can be
	return string(bytes.TrimSpace(text))
}
