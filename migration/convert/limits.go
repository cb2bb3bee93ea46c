package convert

// UnlimitedConnections stands for "no limit" in limits.maxConnectionsPerAddress, where an omitted value means the default limit.
const UnlimitedConnections = 1_000_000
