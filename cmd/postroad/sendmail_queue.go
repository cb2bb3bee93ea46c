package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// mailqRows bounds the table of messages. The totals count all messages.
const mailqRows = 100

// listQueue is mailq. It prints this node's queues and messages, and then their totals.
func (o *letterOptions) listQueue(ctx context.Context, stdout, stderr io.Writer) error {
	var answer, diagnostics bytes.Buffer
	err := o.show(ctx, stdout, &diagnostics,
		[]string{"queue", "list", "--one"},
		[]string{"queue", "messages", "--one", "--limit", strconv.Itoa(mailqRows)})
	if err == nil {
		err = o.show(ctx, &answer, &diagnostics, []string{"queue", "list", "--one", "-o", "json"})
	}
	if err != nil {
		// After a success, standard error has only hints, which cron would mail.
		_, _ = diagnostics.WriteTo(stderr)
		return err
	}
	list := &queuev1.ListResponse{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(answer.Bytes(), list); err != nil {
		return failWith(exitUnavailable, fmt.Errorf("cannot read the output of 'postroadctl queue list': %w", err))
	}
	if verify.Entries(list.GetQueues()) > mailqRows {
		fmt.Fprintf(stdout, "The table ends after %d rows. `postroadctl queue messages --limit NUMBER` shows more.\n", mailqRows)
	}
	totals, err := mailqTotals(list)
	if err == nil {
		_, err = io.WriteString(stdout, totals)
	}
	return failWith(exitUnavailable, err)
}

// mailqTotals returns the last line of Sendmail's mailq, and then that of Postfix's. Nagios's check_mailq
// needs the indentation of the first, and looks for the second only at the very end.
//
// A message counts once. Its size counts in each of its queues, because a node reports sizes only by queue.
func mailqTotals(list *queuev1.ListResponse) (string, error) {
	var size, stored int64
	unreadable := ""
	for _, q := range list.GetQueues() {
		size += q.GetBytes()
		if strings.HasPrefix(q.GetKind(), verify.FolderKind) && q.GetLastError() != "" {
			unreadable = q.GetLastError()
		}
	}
	for _, n := range list.GetStored() { // this includes messages that no queue lists yet
		stored += n
	}
	count := verify.CountMessages(list, list.GetQueues())
	total := max(count.Messages, stored) + count.Files
	postfix := fmt.Sprintf("-- %d Kbytes in %d Requests.", size/1024, total)
	switch {
	case total == 0 && unreadable != "":
		return "", fmt.Errorf("the number of queued messages is unknown: %s; run 'postroadctl doctor'", unreadable)
	case total == 0:
		postfix = "Mail queue is empty"
	case total == 1:
		postfix = fmt.Sprintf("-- %d Kbytes in 1 Request.", size/1024)
	}
	return fmt.Sprintf("\n\t\tTotal requests: %d\n%s\n", total, postfix), nil
}
