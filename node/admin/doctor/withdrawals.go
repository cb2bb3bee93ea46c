package doctor

import (
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
)

// Codes of the checks about withdrawn certificates and replaced authorities.
const (
	CertWithdrawn = "cert-withdrawn"
	TrustRecord   = "trust-record"
	OldAuthority  = "old-authority"
)

// Withdrawals is what a running node knows about withdrawn certificates and its authorities.
type Withdrawals struct {
	Server string
	// Unsaved and Unshared say why the node's folder or etcd lacks a part of the trust record.
	Unsaved, Unshared string
	// OldRoot and OldHostAuthority say that an authority is still trusted which a newer one has replaced.
	OldRoot, OldHostAuthority bool
}

// Judge returns the findings of the checks TrustRecord and OldAuthority.
func (w Withdrawals) Judge() (found []Finding) {
	if w.Unsaved != "" {
		found = append(found, Finding{Code: TrustRecord, Result: Fail, Object: "Server/" + w.Server,
			Text: "The node cannot store the list of revoked certificates: " + sentence(w.Unsaved),
			Cure: "Let the node's user write to the folder trust in the data folder. The node tries again by itself."})
	}
	if w.Unshared != "" {
		found = append(found, Finding{Code: TrustRecord, Result: Fail, Object: Etcd,
			Text: "etcd lacks authorities or revocations that the node knows, and the node cannot write them: " + sentence(w.Unshared),
			Cure: "Connect to that node with an administrator's context, and write them.", Paste: "postroadctl ca repair"})
	}
	if w.OldRoot || w.OldHostAuthority {
		text := "An earlier host authority is still trusted, although a newer one issues the certificates."
		if w.OldRoot {
			text = "The earlier root is still trusted, although a new one has replaced it."
		}
		found = append(found, Finding{Code: OldAuthority, Result: Warn, Object: ClusterCA, Text: text,
			Cure: "Retire it. The command names the hosts and people who still need a new certificate.", Paste: "postroadctl ca retire"})
	}
	return found
}

func (c Certificate) withdrawn() Finding {
	rescue := func(manual, folder string) Variant {
		return Variant{
			Cure: instruction(verify.CertificateAdvice(phrase.FaultOwnWithdrawn)) + " Unless the node returns with a new certificate, export its " +
				"queued mail, and give the files to `postroad spool import` on another node. Leave out mail that other nodes have taken over " +
				"from second copies, as " + manual + "backup.md describes.",
			Paste: "postroad spool export --data " + shellWord(c.Data) + " --to " + folder}
	}
	onHost, inImage := rescue(manualOnHost, "/var/tmp/rescued"), rescue(manualInImage, "/var/lib/postroad/rescued")
	return Finding{Code: CertWithdrawn, Result: Fail, Object: c.Object,
		Text: "The node's certificate is revoked, so the node accepts and sends no mail, and keeps its spool: " + sentence(phrase.WithoutCure(c.Err)),
		Cure: onHost.Cure, Paste: onHost.Paste, InImage: &inImage,
		InPod: advise("Delete the pod. Its successor gets new keys, and keeps the queued mail.")}
}
