package node

import (
	"context"

	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/store/directory"
)

// TryConnector signs in to the smart hosts of an SMTP connector, as a server would under a configuration that need not be
// in effect. It needs no running node, so a change can be tested before it is made.
func TryConnector(ctx context.Context, conf *directory.Configuration, server, connector string) error {
	return pipeline.TryConnector(ctx, conf, server, connector)
}
