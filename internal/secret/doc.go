// Package secret keeps passwords, keys and tokens out of errors, which reach logs, viewers and bounces.
//
// The best error quotes nothing. [FromYAML] rewords the errors of parsers that do, and [Quote] withholds a value
// that may hold a password. [Hide] is for the words of another host, without which nobody could find the fault.
package secret
