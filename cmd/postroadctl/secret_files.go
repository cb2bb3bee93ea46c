package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// readSecrets completes the objects of local files that name a file with their secret. The error has the mistakes of all objects.
func readSecrets(objs []*directoryv1.Object) (err error) {
	for _, o := range objs {
		err = errors.Join(err, document.ReadSecret(o))
	}
	return err
}

// readSecretsInReach is [readSecrets] for `diff`, which also runs in jobs that are given no secrets.
func (c *cli) readSecretsInReach(ctx context.Context, objs []*directoryv1.Object) error {
	for i, o := range objs {
		unread := document.ReadSecret(o)
		if unread == nil {
			continue
		}
		if !errors.As(unread, new(*os.PathError)) {
			return &failure{unread, exitUsage}
		}
		key := directory.KeyOf(o)
		stored, err := client.Get(ctx, c.timeout, c.conn, &directoryv1.GetRequest{Kind: key.Kind, Name: key.Name})
		if err != nil && status.Code(err) != codes.NotFound {
			return err
		}
		objs[i] = directory.WithoutSecretFile(o, len(stored.GetObjects()) > 0)
		c.warn([]string{fmt.Sprintf("%v; this secret was not compared, and 'apply' needs the file", unread)})
	}
	return nil
}
