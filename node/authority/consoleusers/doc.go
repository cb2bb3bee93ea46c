// Package consoleusers finds out who a person is, and which role a SignIn gives that person in the web console.
//
// With OpenID Connect, the console's node sends the browser to [Client.AuthURL], and gets tokens
// from [Client.Exchange] and later from [Client.Refresh]. A member of etcd does not take the node's
// word: it calls [Client.VerifyToken] for the first ID token and [Client.VerifyRenewedToken] for
// later ones. If a token gives no role, it calls [Client.AskUserInfo]. Only the node needs the client secret.
//
// With LDAP, the member calls [Client.CheckPassword] once, and then [Client.LookUp] for each renewal.
//
// An error is either a refusal ([IsRefusal]), which ends a session, or a fault, which means that
// nobody can tell now. The text of an error is for administrators. Only an [ErrNoRole] may be shown
// to the person, whose credential has then been proven.
package consoleusers
