package setup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
)

// identity is the party to which a secret is shown, and the party whose secret it is.
type identity struct {
	destination, smartHost, region string
	user, tenant, clientID, kind   string
}

func (a Answers) identity() identity {
	host, _, _ := splitSmartHost(a.SmartHost)
	id := identity{destination: a.destination(), smartHost: host, region: a.ProviderRegion,
		tenant: strings.ToLower(a.ProviderTenant), clientID: strings.ToLower(a.ProviderClientID), kind: a.SecretKind}
	if a.SecretKind != "" && !a.provider().RefusesCredentials() {
		id.user = a.User()
	}
	return id
}

// secretFile is the name of the copy that the node reads. Each identity after the first has a file of its own, so a
// connector never reads the secret of another identity, whether a change is refused, interrupted, or not yet known to a host.
func (a Answers) secretFile() string {
	name := strings.ReplaceAll(a.destination(), ":", "-")
	switch {
	case a.SecretKind == secretCertificate:
		name += "-certificate"
	case a.SecretKind == secretGoogleKey || a.ProviderTenant != "":
		name += "-oauth"
	}
	if a.LaterIdentity {
		id := a.identity()
		sum := sha256.Sum256([]byte(strings.Join([]string{id.destination, id.smartHost, id.region, id.user, id.tenant, id.clientID, id.kind}, "\n")))
		name += fmt.Sprintf("-%x", sum[:4])
	}
	return name + ".secret"
}

// channelCopy is the name of the copy of the channel's URL. Each channel after the first has a file of its own too.
func (a Answers) channelCopy() string {
	if a.LaterChannel {
		return "channel-" + a.Channel + ".url"
	}
	return channelFile
}

// asLater returns the answers with the names that their copies have after a change.
func (a Answers) asLater() Answers {
	a.LaterIdentity = true
	a.LaterChannel = true
	return a
}

// copies returns the secrets that the answers have read, by the names of their copies.
func (a Answers) copies() map[string]string {
	all := map[string]string{}
	if a.providerSecret != "" {
		all[a.secretFile()] = a.providerSecret
	}
	if a.channelURL != "" {
		all[a.channelCopy()] = a.channelURL + "\n"
	}
	return all
}

// withoutSecrets returns the answers as they are stored.
func (a Answers) withoutSecrets() Answers {
	a.ProviderSecretFile = ""
	a.providerSecret = ""
	a.ChannelURLFile = ""
	a.channelURL = ""
	a.restatesProvider = false
	return a
}

// writeCopies puts secrets where the node can read them, and reports whether a file has changed.
func (h *Host) writeCopies(copies map[string]string) (changed bool, err error) {
	for name, text := range copies {
		if old, _ := os.ReadFile(h.etc(name)); string(old) != text {
			changed = true
			err = errors.Join(err, h.write(name, []byte(text)))
		}
	}
	return changed, err
}

// renewCopies takes the new secrets of the identity and of the channel that are in effect. It needs no etcd, and
// does not depend on whether the other flags can be followed. The secret of another identity is left to [change].
func (h *Host) renewCopies(now, given Answers) (changed bool, err error) {
	renewed := now
	if given.ProviderUser != "" && given.ProviderUser != none {
		given.Sender = now.Sender // The sender is no part of this identity, so a mistake in it must not hold the secret up.
	}
	if next, err := now.withProviderOf(given, h.describesAll(given, now)); err == nil && next.identity() == now.identity() {
		renewed.providerSecret = next.providerSecret
	}
	if given.ChannelURLFile != "" && (given.Channel == "" || strings.EqualFold(given.Channel, now.Channel)) {
		renewed.ChannelURLFile = given.ChannelURLFile
		_ = renewed.readChannelURL() // The change reports a bad file.
	}
	copies := renewed.copies()
	for name, text := range renewed.asLater().copies() {
		if exists(h.etc(name)) { // After a recovery, the objects may name either copy.
			copies[name] = text
		}
	}
	return h.writeCopies(copies)
}
