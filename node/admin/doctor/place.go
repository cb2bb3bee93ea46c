package doctor

import (
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/mail/cure"
)

// Place is where a node runs: on a host with the package, in the image or in a pod. [container.Here] finds it out.
type Place = container.Place

// ReplaceSecret returns, as a sentence, the steps that replace the secret which a node reads from a file.
// Any command in them stands between backticks.
func ReplaceSecret(at Place, file string) string { return instruction(cure.ReplaceSecret(at, file)) }
