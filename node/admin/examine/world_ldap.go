package examine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// ldapPatience is the time for each answer of an LDAP server.
const ldapPatience = 5 * time.Second

type source = directory.Entry[*directoryv1.DirectorySource]

// ownSources lists the LDAP sources that this node reads now.
func (w *world) ownSources() []source {
	isUp := func(s directory.Server) bool {
		_, up := w.Stages.Table.Node(s.GUID, mail.GUID{})
		return up || s.Name == w.self.Name
	}
	return slices.DeleteFunc(slices.Clone(w.conf.DirectorySources()), func(s source) bool {
		return s.Spec.GetPaused() || s.Spec.GetPasswordsOnly() || w.conf.SourceReader(s.Spec, isUp) != w.self.Name
	})
}

func (w *world) sources(ctx context.Context) []doctor.Finding {
	sources := w.ownSources()
	all := make([]doctor.SourceAnswer, len(sources))
	each(sources, func(i int, s source) {
		if all[i] = w.askSource(ctx, s.Name, s.Spec); all[i].Works && w.Imports != nil {
			list, err := w.Imports(ctx, s.Name)
			all[i].ImportUnknown = errorText(err)
			if len(list) == 1 {
				all[i].Import = list[0]
			}
		}
		if all[i].Works && ldap.ImportNeedsState(s.Spec) {
			all[i] = withVerdict(all[i], ldap.CheckState(ctx, s.Spec, all[i].URL, ldapPatience))
		}
	})
	return doctor.JudgeSources(all)
}

// withVerdict adds the result of a search at a source that has answered.
func withVerdict(a doctor.SourceAnswer, err error) doctor.SourceAnswer {
	if hidden, ok := errors.AsType[*ldap.HiddenStateError](err); ok {
		a.HiddenState = hidden.Error()
	} else if err != nil {
		a.Works = false
		a.Faults = []string{a.URL + ": " + err.Error()}
	}
	return a
}

func (w *world) askSource(ctx context.Context, name string, spec *directoryv1.DirectorySource) doctor.SourceAnswer {
	a, remembered := w.sourceLogins.attempt(ctx, name+spec.String(), spec.GetCredentials().GetPasswordFile(),
		func(ctx context.Context) (a doctor.SourceAnswer, refused bool) {
			errs, err := ldap.Check(ctx, spec, ldapPatience)
			if err != nil {
				a.Faults = []string{err.Error()}
			}
			for j, err := range errs {
				if err != nil {
					a.Faults = append(a.Faults, spec.GetUrls()[j]+": "+err.Error())
				}
			}
			refused = slices.ContainsFunc(errs, ldap.RefusesAccount)
			if j := slices.Index(errs, nil); j >= 0 && !refused {
				a.Works = true
				a.URL = spec.GetUrls()[j]
			}
			return a, refused
		})
	a.Name, a.Remembered = name, remembered
	return a
}

func (w *world) ldapSignIns(ctx context.Context) []doctor.Finding {
	servers := slices.DeleteFunc(w.running(), func(v directory.VirtualServer) bool { return v.Spec.GetAuthentication().GetLdap() == nil })
	all := make([]doctor.LDAPSignIn, len(servers))
	each(servers, func(i int, v directory.VirtualServer) {
		auth := v.Spec.GetAuthentication().GetLdap()
		s := &all[i]
		realm := ldap.Realm{Source: w.conf.PasswordSource(v.Spec), Filter: directory.UserFilter(auth)}
		s.VirtualServer = v.Name
		if realm.Source == nil {
			s.Source = doctor.SourceAnswer{Name: auth.GetSource(), Faults: []string{ldap.ErrNoSource.Error()}}
			return
		}
		if s.Source = w.askSource(ctx, auth.GetSource(), realm.Source); !s.Source.Works {
			return
		}
		err := ldap.CheckUsers(ctx, realm, s.Source.URL, ldapPatience)
		if _, s.NoUsers = errors.AsType[ldap.Refusal](err); !s.NoUsers {
			s.Source = withVerdict(s.Source, err)
		}
	})
	return doctor.JudgeLDAPSignIns(all)
}
