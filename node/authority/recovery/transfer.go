package recovery

import (
	"errors"
	"io"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// partSize stays well below gRPC's limit for one message.
const partSize = 1 << 20

// maxTransfer is many times the backup of an organisation with a million recipients.
const maxTransfer = 1 << 30

// Send sends a backup as the answer of the call NewestBackup.
func Send(name string, file io.Reader, send func(*directoryv1.NewestBackupResponse) error) error {
	for {
		part, err := io.ReadAll(io.LimitReader(file, partSize))
		if err != nil || len(part) == 0 {
			return err
		}
		if err := send(&directoryv1.NewestBackupResponse{Name: name, Content: part}); err != nil {
			return err
		}
	}
}

// Receive is the other end of [Send].
func Receive(next func() (*directoryv1.NewestBackupResponse, error)) (name string, file []byte, err error) {
	for {
		part, err := next()
		if errors.Is(err, io.EOF) {
			return name, file, nil
		} else if err != nil {
			return "", nil, err
		}
		if len(file)+len(part.GetContent()) > maxTransfer {
			return "", nil, errors.New("the node sends a backup of more than 1 GiB; copy the file from its host, and name it")
		}
		name = part.GetName()
		file = append(file, part.GetContent()...)
	}
}
