// Package httpd lets applications send mail by HTTP and gRPC. It knows no rule about mail: each
// request becomes a dialogue with the SMTP engine of a virtual server ([smtpd.Request]), and a
// refusal there becomes the error of the request.
//
// A request signs in before its body is read. A large body is collected in a file, and so is the
// message that is composed from it. Only the step between the two claims memory from the node's
// budget, so neither a slow client nor a slow filter holds any.
//
// A message is accepted for all its recipients or for none, so an application can repeat any
// request that has failed.
//
// HTTP and gRPC share one port and the messages of submission.proto. openapi.yaml describes the
// HTTP side.
package httpd
