package examine

import (
	"context"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/winauth"
	"github.com/postroad/postroad/store/directory"
)

func (w *world) windowsSignIns(ctx context.Context) []doctor.Finding {
	checkNTLM := sync.OnceValue(func() error { return winauth.CheckNTLM(ctx) })
	listed := slices.ContainsFunc(w.conf.Accounts(), func(a directory.Account) bool { return len(a.Spec.GetPrincipals()) > 0 })
	var all []doctor.WindowsSignIn
	for _, v := range w.running() {
		auth := v.Spec.GetAuthentication()
		if auth.GetWindows() == nil {
			continue
		}
		s := doctor.WindowsSignIn{VirtualServer: v.Name, KeytabFile: auth.GetWindows().GetKeytabFile(), NoUsers: !listed && auth.GetLdap() == nil}
		if s.KeytabFile != "" {
			var k *winauth.Keytab
			if k, s.KeytabFault = winauth.ReadKeytab(s.KeytabFile); k != nil {
				s.Names, s.Public = k.Names, k.Public
			}
		}
		if auth.GetWindows().GetNtlm() {
			s.NTLMFault = checkNTLM()
		}
		all = append(all, s)
	}
	return doctor.JudgeWindowsSignIns(all)
}
