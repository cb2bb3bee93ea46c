package devices

import (
	"maps"
	"net/netip"
	"time"

	"github.com/postroad/postroad/internal/pace"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// withdrawnKeyLife is how long the last use of a withdrawn key is kept, in case an undo or a restore has only dropped the key.
const withdrawnKeyLife = 7 * day

// UsedAPIKey notes a sign-in with a key, and does no I/O.
func (r *Recorder) UsedAPIKey(key directory.APIKey, client netip.Addr, now time.Time) {
	id := key.ID()
	use := &trackingv1.APIKeyUse{TimeUnix: now.Unix(), Client: client.String()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if use.TimeUnix-r.apiKeys[id].GetTimeUnix() > day { // after a crash, the file must not make the key seem unused
		pace.Wake(r.wake)
	}
	r.apiKeys[id] = use
	r.changed = true
}

// forgetWithdrawnKeys keeps the records from growing while keys are replaced.
func (r *Recorder) forgetWithdrawnKeys(conf *directory.Configuration, now time.Time) {
	valid := map[string]bool{}
	for _, key := range apiKeysOf(conf.Accounts()) {
		valid[key.ID()] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.apiKeys, func(id string, use *trackingv1.APIKeyUse) bool {
		return !valid[id] && now.Unix()-use.GetTimeUnix() > withdrawnKeyLife
	})
}

func apiKeysOf(accounts []directory.Account) (keys []directory.APIKey) {
	for _, a := range accounts {
		for _, k := range a.Spec.GetApiKeys() {
			keys = append(keys, directory.APIKey{Account: a, Spec: k})
		}
	}
	return keys
}

// ListAPIKeys gives each key of the accounts its latest use in the records of the nodes.
func ListAPIKeys(accounts []directory.Account, records map[string]*trackingv1.GetDeviceRecordsResponse) (list []*trackingv1.ListedAPIKey) {
	for _, key := range apiKeysOf(accounts) {
		listed := &trackingv1.ListedAPIKey{
			Account: key.Account.Name, Name: key.Spec.GetName(), Created: key.Spec.GetCreated(), Locked: key.Account.Spec.GetDisabled(),
		}
		id := key.ID()
		for _, ofNode := range records {
			if use := ofNode.GetApiKeys()[id]; use.GetTimeUnix() > listed.GetLastUse().GetTimeUnix() {
				listed.LastUse = use
			}
		}
		list = append(list, listed)
	}
	return list
}
