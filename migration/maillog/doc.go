// Package maillog reads the logs of mail servers, and tells for each message who sent it to whom
// and what became of it. It knows Postfix (from syslog, maillog_file or the journal), the message
// tracking and SMTP receive logs of Exchange, the W3C log of IIS SMTP, and Postroad's own tracking.
// The command "postroadctl replay" uses it to try past mail against a configuration.
//
// [Read] and [ReadTracking] are the entry points. Both emit each [Message] through a callback.
//
// A message is spread over many lines, between the lines of other messages. Each format has a parser
// that collects the lines in a pendingMessage, which waits in a table until it is complete. Every
// table has a limit. When the limit is reached, the oldest message is emitted as far as it is known.
// Memory therefore does not grow with the log.
//
// # Files
//
//	results   message.go has the exported types; windows.go lists the clients that use Kerberos or NTLM
//	state     pending.go has the message that is still being read; table.go has the bounded table
//	input     files.go finds, orders and decompresses the logs; read.go passes each line to its parser
//	syslog    syslog.go and journal.go parse a line into a record; collected.go removes the prefixes of
//	          tools such as docker and grep; postfix_untagged.go handles lines without a time or a tag
//	Postfix   postfix.go joins the lines of a queue ID; postfix_smtpd.go follows SMTP sessions and
//	          refusals; postfix_filter.go joins a message with its return from a content filter
//	W3C       w3c.go reads the header and the columns that Exchange and IIS share; dialogue.go turns
//	          SMTP commands and replies into messages
//	Exchange  exchange_tracking.go reads message tracking; exchange_receive.go reads the SMTP receive
//	          log; exchange_proxy.go joins the front end's and the hub's parts of a session;
//	          exchange_resolve.go follows a recipient to its primary address or its mailbox in the cloud
//	IIS       iis.go; iis_clients.go counts the clients of a log without senders and recipients
//	Postroad  postroad.go
package maillog
