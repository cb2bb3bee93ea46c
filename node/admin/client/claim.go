package client

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"
)

// Claim is what a front end says of its calls, for the audit records. Nothing verifies it. It must not hold the
// arguments of a command, which may be secret.
type Claim struct {
	Command string // such as "node add"
	Reason  string
	By      string // the login name at a socket
	Browser string // the address of the console's user
}

// maxClaim keeps a long text from making the whole call fail for the size of its header.
const maxClaim = 200

func (c *Claim) fields() map[string]*string {
	return map[string]*string{"postroad-command-bin": &c.Command, "postroad-reason-bin": &c.Reason, "postroad-by-bin": &c.By, "postroad-browser-bin": &c.Browser}
}

func boundClaim(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxClaim)], "") }

// Attach adds the claim to the calls that are made with the returned context.
func (c Claim) Attach(ctx context.Context) context.Context {
	for key, text := range c.fields() {
		if *text != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, key, boundClaim(*text))
		}
	}
	return ctx
}

// ClaimOf returns the claim of a call that has arrived.
func ClaimOf(ctx context.Context) (c Claim) {
	for key, text := range c.fields() {
		if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
			*text = boundClaim(values[0])
		}
	}
	return c
}
