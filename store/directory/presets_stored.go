package directory

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// A node that knows no presets would take a connector without smartHosts for one that sends by
// DNS, and would offer its password to the mail host of every recipient. The stored connector
// therefore has the smart host and the TLS policy of its preset. A mark for each says that the
// administrator did not write it. The marks are fields with numbers that no schema will use.
const (
	markPresetHost protowire.Number = 50001
	markPresetTLS  protowire.Number = 50002
)

// IsPresetMark reports whether an unknown field is one of these marks, and so no setting.
func IsPresetMark(n protowire.Number) bool { return n == markPresetHost || n == markPresetTLS }

func presetMark(n protowire.Number) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, n, protowire.VarintType), 1)
}

// withStoredPreset returns an object in the form in which it is stored.
func withStoredPreset(o *Object) *Object {
	if o.GetSmtpConnector().GetPreset() == directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED {
		return o
	}
	o = proto.CloneOf(o)
	s := o.GetSmtpConnector()
	dropStoredPreset(s) // an older node hands objects out with their marks
	filled := WithConnectorPreset(s)
	unknown := s.ProtoReflect().GetUnknown()
	if len(s.SmartHosts) == 0 {
		s.SmartHosts = filled.SmartHosts
		unknown = append(unknown, presetMark(markPresetHost)...)
	}
	if s.Tls != filled.Tls {
		s.Tls = filled.Tls
		unknown = append(unknown, presetMark(markPresetTLS)...)
	}
	s.ProtoReflect().SetUnknown(unknown)
	return o
}

// dropStoredPreset makes a stored connector, which may be nil, what the administrator wrote. A
// preset that only a newer version knows keeps its smart host.
func dropStoredPreset(s *directoryv1.SMTPConnector) {
	if _, known := directoryv1.ConnectorPreset_name[int32(s.GetPreset())]; !known || s.GetPreset() == 0 {
		return
	}
	// An older node writes the preset back among its unknown fields, but keeps their order.
	unknown, marked := bytes.CutSuffix(s.ProtoReflect().GetUnknown(), presetMark(markPresetTLS))
	if marked {
		s.Tls = directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
	}
	if unknown, marked = bytes.CutSuffix(unknown, presetMark(markPresetHost)); marked {
		s.SmartHosts = nil
	}
	s.ProtoReflect().SetUnknown(unknown)
}
