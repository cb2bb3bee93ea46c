// Package rewrite changes the addresses and header fields of a message as the mail rules with the
// action rewrite say. It is pure: [Compile] makes a [Rule] of the configuration, and [Set.Apply]
// returns what the rules make of a [Message].
//
// All rules that match apply, in order of name. Their conditions see the message as it has reached
// the stage. Their tables and edits see the result of the rules before. The sender [Policy] of the
// connector is the last rule at departure.
//
// A rule gives a client no right that it lacks:
//
//   - The sender and the authors of a stranger's message stay, or we or our provider would sign it.
//   - An address that a rule spells out is the administrator's choice. An address that it derives,
//     with "@domain" or with captures, is partly the client's. A derived recipient must pass
//     [Message.MayName], and [Set.Derived] lists the senders that sendAs has to allow.
//   - With [Message.OwnAuthors], the captures of a header edit make no new author.
//   - Captured text never ends a header field, and never makes two addresses of one.
package rewrite
