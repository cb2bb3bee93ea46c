package requestlimit

import (
	"bytes"
	"compress/gzip"
	"io"

	"google.golang.org/grpc"
)

// InflatedSize returns the size of the content of a gzip stream without keeping it. It stops at the
// first octet beyond limit.
func InflatedSize(compressed io.Reader, limit int64) (int64, error) {
	content, err := gzip.NewReader(compressed)
	if err != nil {
		return 0, err
	}
	return io.Copy(io.Discard, io.LimitReader(content, limit+1))
}

func inflate(compressed []byte, size int64) ([]byte, error) {
	content, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	wire := make([]byte, size)
	_, err = io.ReadFull(content, wire)
	return wire, err
}

// isCompressed cannot err, because the first octet of gzip is no valid tag of a protocol buffer.
func isCompressed(message []byte) bool { return len(message) > 0 && message[0] == 0x1f }

// keepCompressed stops gRPC from inflating a message before its memory is claimed.
func keepCompressed() grpc.ServerOption {
	//lint:ignore SA1019 Its successor holds for the whole process, and this option is supported throughout gRPC 1.x.
	return grpc.RPCDecompressor(untouched{})
}

type untouched struct{}

func (untouched) Type() string                   { return "gzip" }
func (untouched) Do(r io.Reader) ([]byte, error) { return io.ReadAll(r) }
