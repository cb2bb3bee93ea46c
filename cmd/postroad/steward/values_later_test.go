package steward

import (
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func valuesWith(settings, own string) values {
	return valuesOf(&kube.ConfigMap{Data: map[string]string{settingsKey: required + settings, objectsKey: own}})
}

// after returns the objects of values that follow the stored ones.
func after(t *testing.T, stored []*directoryv1.Object, settings, own string) ([]*directoryv1.Object, error) {
	objs, err := valuesWith(settings, own).objects(t.Context(), release{name: "relay", namespace: "mail"}, "", stored...)
	if err != nil {
		return nil, err
	}
	return objs, checkSignIns(objs, stored)
}

func TestAnotherSignInNeedsAnotherFile(t *testing.T) {
	folder := t.TempDir()
	first := "\nproviderSecretFile: " + writeFile(t, filepath.Join(folder, "first"), "Correct-Horse-7")
	second := "\nproviderSecretFile: " + writeFile(t, filepath.Join(folder, "second"), "Correct-Horse-8")
	const (
		host  = "smartHost: smtp.example.net\nproviderUser: a"
		ses   = "provider: amazon-ses\nproviderRegion: eu-west-1\nproviderUser: a"
		graph = "provider: microsoft365-graph\nsender: a@example.com\nproviderTenant: one.example\nproviderClientId: 11111111-2222-3333-4444-555555555555"
	)
	for _, c := range []struct{ before, old, new, changes string }{
		{host, "smtp.example.net", "smtp.example.net:587", ""},
		{host, "smtp.example.net", "smtp.example.org", "the smart host"},
		{host, "providerUser: a", "providerUser: b", ""},
		{host, host, ses, "the provider"},
		{host, host, graph, "the provider"},
		{ses, "eu-west-1", "eu-west-2", ""},
		{ses, ses, ses + "\nsender: b@example.com", ""},
		{graph, "a@example.com", "b@example.com", ""},
		{graph, "graph", "submission", ""},
		{graph, "one.example", "two.example", ""},
		{graph, "11111111", "99999999", ""},
		{"provider: microsoft365-submission\nsender: a@example.com", "provider: microsoft365-submission\nsender: a@example.com",
			strings.Replace(graph, "graph", "submission", 1), "the way to sign in"},
		{graph, graph, host, "the provider"},
	} {
		stored, err := after(t, nil, c.before+first, "")
		if err != nil {
			t.Fatal(err)
		}
		next := strings.Replace(c.before, c.old, c.new, 1)
		_, err = after(t, stored, next+first, "")
		if (err == nil) != (c.changes == "") || err != nil && !strings.Contains(err.Error(), c.changes+" changes") {
			t.Errorf("from %q to %q with the same file: got %v, want %q", c.old, c.new, err, c.changes)
		}
		if _, err := after(t, stored, next+second, ""); err != nil {
			t.Errorf("from %q to %q with another file: %v", c.old, c.new, err)
		}
	}
}

func TestOnlyANewOrganizationKeepsWhatItDoesNotMention(t *testing.T) {
	apply := func(stored []*directoryv1.Object, spec string) ([]*directoryv1.Object, *directoryv1.Organization) {
		t.Helper()
		objs, err := after(t, stored, "", "---\nkind: Organization\nname: example\nspec: "+spec+"\n")
		if err != nil {
			t.Fatal(err)
		}
		return objs, organizationOf(objs).GetOrganization()
	}
	basic, _ := after(t, nil, "", "")
	want := proto.CloneOf(organizationOf(basic).GetOrganization())
	want.MaxRecipients = 7
	stored, got := apply(nil, "{maxRecipients: 7}")
	if _, again := apply(stored, "{maxRecipients: 7}"); !proto.Equal(got, want) || !proto.Equal(again, want) {
		t.Errorf("got %v and then %v, want %v", got, again, want)
	}
	_, got = apply(stored, "{failedMail: {keep: false}, secondCopy: {mode: require}}")
	if got.GetFailedMail().GetKeep() || !got.GetSecondCopy().GetInsideOnly() || got.GetSecondCopy().GetMode() == want.GetSecondCopy().GetMode() {
		t.Errorf("with fields that are mentioned in part: %v", got)
	}

	// 0.6.0 has stored only the protections beside the user's own fields.
	old := &directoryv1.Organization{MaxRecipients: 7, Security: want.GetSecurity(), ProtectChanges: want.ProtectChanges,
		DistrustOwnAddress: want.DistrustOwnAddress, SecondCopy: want.GetSecondCopy()}
	organizationOf(stored).Spec = &directoryv1.Object_Organization{Organization: old}
	if _, got := apply(stored, "{maxRecipients: 7}"); !proto.Equal(got, old) {
		t.Errorf("an upgrade makes %v of %v", got, old)
	}
}

func TestAnUpgradeOfPodsKeepsDistrustOwnAddress(t *testing.T) {
	for _, value := range []*bool{nil, new(false), new(true)} {
		stored, _ := after(t, nil, "", "")
		want := organizationOf(stored).GetOrganization()
		want.DistrustOwnAddress = value
		objs, err := after(t, stored, "", "")
		if got := organizationOf(objs).GetOrganization(); err != nil || !proto.Equal(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
}

func TestRefusedValuesGiveOnlyTheirPasswords(t *testing.T) {
	file := writeFile(t, filepath.Join(t.TempDir(), "shop"), "Correct-Horse-7")
	stored, err := after(t, nil, "", "{kind: Account, name: shop, spec: {sendAs: [a@example.com], passwordFile: "+file+"}}")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, file, "Correct-Horse-8\n")
	refused := valuesWith("", "---\n{kind: Acount, name: b}\n---\n{kind: Account, name: shop, spec: {sendAss: [b@example.com], passwordFile: "+file+"}}")
	want := &directoryv1.Account{SendAs: []string{"a@example.com"}, Password: "Correct-Horse-8"}
	if !refused.putPasswords(stored) || !proto.Equal(stored[len(stored)-1].GetAccount(), want) {
		t.Errorf("the Account is %v", stored[len(stored)-1])
	}
}
