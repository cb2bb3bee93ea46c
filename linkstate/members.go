package linkstate

import "time"

// Members is the part of the configuration that link state needs: the servers, their groups and the
// connectors. The caller must not change it after Configure.
type Members struct {
	Self       GUID
	Servers    []Member
	Connectors []ConnectorInfo
}

// Member is one server of the organisation.
type Member struct {
	Server GUID
	Group  GUID
}

// ConnectorInfo is one connector with its ends as server GUIDs.
type ConnectorInfo struct {
	GUID  GUID
	Group GUID // source routing group
	// Local are the bridgeheads that send over the connector. If the configuration lists none, the caller
	// names all servers of the source group.
	Local []GUID
	// Remote are the servers that receive over it, resolved in the same way;
	// empty for a connector that leads out of the organisation.
	Remote []GUID
	// The zero value of Detection stands for the defaults.
	Detection Detection
	// Holds says that mail waits for the connector while it is down, so it does not go round it while it is degraded either.
	Holds bool
}

// Timings of the organisation. A value that is zero or negative stands for the default.
type Timings struct {
	Keepalive    time.Duration // between neighbours; default 5s
	SuspectAfter time.Duration // silence after which a watched server is suspected; default 15s
	RefuteWithin time.Duration // time a suspect has before it is declared down; default 15s
	AntiEntropy  time.Duration // between two comparisons with a random neighbour; default 60s
	// DivergedAfter is how long a neighbour's table may differ in the same way before [Diverged] reports
	// it. The default is three times AntiEntropy.
	DivergedAfter time.Duration
}

// Defaults of Timings.
const (
	DefaultKeepalive    = 5 * time.Second
	DefaultSuspectAfter = 15 * time.Second
	DefaultRefuteWithin = 15 * time.Second
	DefaultAntiEntropy  = 60 * time.Second
)

func (t Timings) withDefaults() Timings {
	for _, d := range []struct {
		v   *time.Duration
		def time.Duration
	}{
		{&t.Keepalive, DefaultKeepalive},
		{&t.SuspectAfter, DefaultSuspectAfter},
		{&t.RefuteWithin, DefaultRefuteWithin},
		{&t.AntiEntropy, DefaultAntiEntropy},
	} {
		if *d.v <= 0 {
			*d.v = d.def
		}
	}
	if t.DivergedAfter <= 0 {
		t.DivergedAfter = 3 * t.AntiEntropy
	}
	return t
}

// Detection says how a bridgehead finds out that one connector is down, and up again.
type Detection struct {
	// GlitchRetries is how many retries of a failed connection must fail too
	// before the connector is down; 0 means the first failure is enough.
	GlitchRetries  int
	GlitchInterval time.Duration // between them; zero: 60s
	ProbeInterval  time.Duration // between probes of a down connector; zero: 60s
	// IdleProbe is the time without any connection after which a working connector is probed. With zero,
	// only mail finds a failure.
	IdleProbe time.Duration
	// SuppressStateChanges keeps the connector up whatever happens. It is meant for a bad line that has no
	// alternative.
	SuppressStateChanges bool
	Damping              Damping
}

// Defaults of Detection.
const (
	DefaultGlitchRetries  = 3
	DefaultGlitchInterval = 60 * time.Second
	DefaultProbeInterval  = 60 * time.Second
)

func (d Detection) withDefaults() Detection {
	if d == (Detection{}) || d.GlitchRetries < 0 {
		d.GlitchRetries = DefaultGlitchRetries
	}
	if d.GlitchInterval <= 0 {
		d.GlitchInterval = DefaultGlitchInterval
	}
	if d.ProbeInterval <= 0 {
		d.ProbeInterval = DefaultProbeInterval
	}
	d.Damping = d.Damping.withDefaults(d.ProbeInterval)
	return d
}
