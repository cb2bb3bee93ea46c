package mail

// HostAddress is one address of a host outside the cluster.
type HostAddress struct {
	Address string // as a dialer takes it
	Name    string
	// Listed is the entry of the smart hosts that it comes from. It is empty for an MX host.
	Listed string
	// GreetingTimeoutSet says that an administrator has chosen how long the host may take to greet.
	GreetingTimeoutSet bool
}

// Chooser is an [Opening] that decides which addresses its connection tries.
type Chooser interface {
	// Resolved gets the addresses of the hop in their configured order. If it returns false, the caller chooses by itself.
	Resolved([]HostAddress) bool
	// NextAddress returns the index of the address to dial, or -1. failure is that of the previous address. It is nil at first,
	// and if that address only fails the TLS policy of one domain.
	NextAddress(failure *Outcome) int
}
