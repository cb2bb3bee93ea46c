// Package graph turns a message into a call of Microsoft Graph's sendMail, and the answer into an outcome. It opens no connection.
//
// Graph has no envelope. It delivers to the addresses in To, Cc and Bcc, so [Address] writes those fields anew for each attempt.
//
// The queue decides by SMTP replies when mail is held, slowed down, retried or bounced. [Outcome] therefore gives each answer the
// reply that a smart host would give, with Graph's own status and words as its text.
package graph
