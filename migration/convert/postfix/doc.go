// Package postfix converts the configuration of a Postfix server into Postroad's objects.
//
// The package reads main.cf, master.cf and the text files of lookup tables as Postfix does
// (source.go, syntax.go, expand.go, table.go). It then follows a message through Postfix:
//
//   - Each smtpd service becomes a virtual server (listener.go). Its restriction lists are
//     evaluated for all clients at once, which yields the networks that may relay and the rules
//     that refuse mail (restrictions.go, access.go, relay.go, verdicts.go, guards.go).
//   - Canonical and generic maps become rewrite rules (rewrite.go), and header checks become
//     rules that edit or refuse a message (headers.go).
//   - The address classes become recipient policies (domains.go, policy.go), and aliases and recipient
//     tables become recipients (recipients.go, systemusers.go).
//   - Postfix's choice of a next hop is carried out for each kind of recipient and sender that
//     the tables tell apart (nexthop.go, routes.go). Equal outcomes share a connector (connectors.go).
//
// existing.go fits the result into an organisation that has domains and recipients already. steps.go says what to do
// before the switch, and differences.go lists the differences that remain for the site.
//
// Every parameter that none of these steps has accounted for is looked up in parameters.go. A
// parameter that is unknown there is reported as not possible, so nothing is dropped silently.
//
// The tests in test/e2e/migration compare the result with a running Postfix.
package postfix
