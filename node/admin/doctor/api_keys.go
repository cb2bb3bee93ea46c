package doctor

import (
	"fmt"

	"github.com/postroad/postroad/store/directory"
)

// APIKeyDead is the code of the check that finds the API keys which are listed but open nothing.
const APIKeyDead = "api-key-dead"

// JudgeAPIKeys reports the keys that have lost their hash. It passes over an account without its password
// hash, because a node in the perimeter gets neither.
func JudgeAPIKeys(accounts []directory.Account) (found []Finding) {
	for _, a := range accounts {
		for _, k := range a.Spec.GetApiKeys() {
			if a.Spec.GetKeys() == nil || len(k.GetHash()) > 0 && !k.GetWithdrawn() {
				continue
			}
			found = append(found, Finding{Code: APIKeyDead, Result: Warn, Object: directory.Key{Kind: directory.KindAccount, Name: a.Name}.String(),
				Text:  fmt.Sprintf("The API key %s is listed but does not work, because an older member of etcd has changed the account.", k.GetName()),
				Cure:  "Restart all members of etcd with the new version. If the application still needs a key, add a new one. Revoke the old key with:",
				Paste: fmt.Sprintf("postroadctl api-keys %s --withdraw %s", a.Name, k.GetName())})
		}
	}
	return Shortened(found)
}
