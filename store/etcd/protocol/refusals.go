package protocol

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// UnsignedError is a member's refusal of a write that came without an administrator's signature.
// Its text is the member's.
type UnsignedError string

func (e UnsignedError) Error() string { return string(e) }

// RefusedError is a member's answer that it refuses a caller, unlike an error on the way to the
// member. Its text is the member's.
type RefusedError string

func (e RefusedError) Error() string { return string(e) }

// ErrNoServer is in a member's refusal of a certificate whose name no Server has.
var ErrNoServer = errors.New("no Server has the name in this certificate")

// ErrSpent refuses a permit that has made its change.
var ErrSpent = errors.New("the signature has already been used for a change; `postroadctl directory log` shows it")

// These details mark the gRPC status of the two refusals, so that clients need not read the text.
const (
	unsignedDetail = "unsigned write"
	noServerDetail = "no server"
)

// Denied gives an error the code PermissionDenied, unless it is nil or has a code.
func Denied(err error) error {
	if _, coded := status.FromError(err); coded {
		return err
	}
	if errors.Is(err, ErrNoServer) {
		return marked(err.Error(), noServerDetail)
	}
	return status.Error(codes.PermissionDenied, err.Error())
}

// Unsigned is the refusal of a write that needs an administrator's signature.
func Unsigned(text string) error { return marked(text, unsignedDetail) }

func marked(text, detail string) error {
	refusal := status.New(codes.PermissionDenied, text)
	if marked, err := refusal.WithDetails(wrapperspb.String(detail)); err == nil {
		refusal = marked
	}
	return refusal.Err()
}

// RefusalOf turns a status with the code PermissionDenied into an error without gRPC's frame.
func RefusalOf(s *status.Status) error {
	for _, detail := range s.Details() {
		switch mark, _ := detail.(*wrapperspb.StringValue); mark.GetValue() {
		case unsignedDetail:
			return UnsignedError(s.Message())
		case noServerDetail:
			return fmt.Errorf("%w%s", ErrNoServer, strings.TrimPrefix(s.Message(), ErrNoServer.Error()))
		}
	}
	return RefusedError(s.Message())
}
