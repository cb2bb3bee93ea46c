// Package requestlimit bounds what requests become in memory, for the HTTP and gRPC servers that read a request's body.
//
// A [Lobby] bounds the connections of clients that have not signed in. A [Server] is a gRPC server
// that claims each message from the node's budget while it arrives, and again, by its [Weight],
// before it is decoded. Both know nothing of routes and methods, so a new one is bounded from the start.
// [BoundAnswers] weighs what other nodes answer.
package requestlimit
