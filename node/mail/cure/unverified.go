package cure

import (
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/syntax"
)

// UnverifiedHost returns the fix for a host that gets no password because its certificate is not valid. connector is empty for
// mail that leaves by the settings of the virtual server alone.
//
// The fix is `opportunistic`, under which a password still needs TLS. `required` would also make a connector guard its address spaces.
func UnverifiedHost(at container.Place, connector, virtualServer string) Fix {
	steps := "use a name that the host's certificate has, and if you trust its issuer, " + Trust(at) +
		". Or accept any certificate, which lets an attacker on the path read the password"
	return opportunistic(at, steps, connector, virtualServer)
}

// ClearTextToNode adds the way out to the steps that restore STARTTLS at a node behind a connector.
func ClearTextToNode(at container.Place, steps, connector string) Fix {
	return opportunistic(at, steps+". Or allow clear text, which lets an attacker on the path read the mail", connector, "")
}

// opportunistic ends steps with the change that makes TLS opportunistic.
func opportunistic(at container.Place, steps, connector, virtualServer string) Fix {
	kind, name, field := "SMTPConnector", connector, "tls"
	if connector == "" {
		kind, name, field = "VirtualServer", virtualServer, "outbound.tls"
	}
	if at.Kind == container.Pod {
		return Fix{Steps: steps + ": set " + field + " of the " + kind + " " + name + " to opportunistic in objects in the values of the chart, and " + upgradeChart}
	}
	return Fix{steps, "postroadctl patch " + kind + " " + syntax.ShellWord(name) + " " + field + "=opportunistic"}
}
