package codes

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/test/standin"
)

// queue.TestEachCureWorks follows the cure for each fault of the stand-ins, so each row for SMTP needs such a fault.
func TestEachRefusalHasAFaultOfTheStandIns(t *testing.T) {
	tried := map[Refusal]bool{}
	for _, f := range standin.Faults() {
		reply, _ := mail.ParseReply(f.Reply)
		r, _ := AboutAccount(reply)
		tried[r] = true
	}
	ofGraph := func(phrase string) bool {
		return strings.HasPrefix(phrase, "graph ") || strings.HasPrefix(phrase, "error")
	}
	for _, k := range knownReplies {
		onlyOfGraph := len(k.statuses) == 0 && slices.ContainsFunc(k.phrases, ofGraph)
		if k.refusal.Cause != "" && !onlyOfGraph && !tried[k.refusal] {
			t.Errorf("no test follows the cure for %q", k.refusal.Text)
		}
	}
}

func TestAboutAccount(t *testing.T) {
	for text, want := range map[string]string{
		"554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException":                                        causeQuota,
		"550 5.7.233 Your message can't be sent because your tenant exceeded its daily limit":                             causeQuota,
		"550 5.4.5 Daily user sending limit exceeded. - gsmtp":                                                            causeQuota,
		"550 5.7.1 Daily SMTP relay limit exceeded for user. - gsmtp":                                                     causeQuota,
		"454 Throttling failure: Daily message quota exceeded":                                                            causeQuota,
		"554 5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException.MapiExceptionShutoffQuotaExceeded":  causeMailboxFull,
		"554 5.2.252 SendAsDenied; scan@example.com not allowed to send as a@example.com":                                 causeSender,
		"554 5.2.0 <a@example.com> STOREDRV.Submission.Exception:SendAsDeniedException [Hostname=x]":                      causeSender,
		"550 5.7.60 SMTP; Client does not have permissions to send as this sender":                                        causeSender,
		"554 Message rejected: Email address is not verified. The following identities failed the check":                  causeSender,
		"554 Access denied: User `arn:aws:iam::1:user/x' is not authorized to perform `ses:SendRawEmail' on resource `y'": causeSender,
		"550 5.7.64 TenantAttribution; Relay Access Denied":                                                               causeRelay,
		"550 5.7.0 Mail relay denied [192.0.2.1]. - gsmtp":                                                                causeRelay,
		"550 5.1.8 Access denied, bad outbound sender AS(42004)":                                                          causeBlocked,
		"554 Message rejected: Sending paused for this account.":                                                          causeBlocked,
		"550 5.7.30 Basic authentication is not supported for Client Submission.":                                         causeSignIn,
		"535 5.7.139 Authentication unsuccessful, the request did not meet the criteria":                                  causeSignIn,
		"530 5.7.57 Client not authenticated to send mail.":                                                               causeSignIn,
		"530 Authentication required":                                                                                     causeSignIn,
		"550 5.2.251 Sender throttled due to continuous mailbox full errors.":                                             causeThrottled,
		"550 5.2.252 Sender throttled due to continuous send as denied errors.":                                           causeThrottled,
		"550 5.2.253 Sender throttled":                                                                                    causeThrottled,
		"550 5.2.254 Sender throttled":                                                                                    causeThrottled,
		"550 5.2.255 Sender throttled":                                                                                    causeThrottled,
		"550 5.7.501 Access denied, spam abuse detected":                                                                  causeBlocked,
		"550 5.7.502 Access denied, banned sender":                                                                        causeBlocked,
		"550 5.7.511 Access denied, banned sender[192.0.2.1]":                                                             causeBlocked,
		"554 5.2.0 STOREDRV.Submission.Exception:OutboundSpamException; Failed to process message":                        causeBlocked,
		"550 5.7.0 Email sending denied. - gsmtp":                                                                         causeSender,
		"550 5.7.0 Mail Sending denied. - gsmtp":                                                                          causeSender,
		"550 5.7.0 Email relay denied [192.0.2.1]. - gsmtp":                                                               causeRelay,
		"501 Invalid MAIL FROM address provided":                                                                          causeSender,
		"550 5.2.241 The account is not properly set up for billing.":                                                     causeBilling,
		"550 5.2.240 The account is not set up properly for the HVE service.":                                             causeSignIn,
		"550 5.7.240 The application is not allowed for use with this High Volume Email account":                          causeSignIn,
		"550 5.6.241 Mandatory From Header is missing or invalid":                                                         causeSender,
		"550 5.7.60 SMTP; Client doesn't have permissions to send as this sender":                                         causeSender,
		"550 5.2.2 Submission quota exceeded":                                                                             causeQuota,
		standin.MicrosoftNoPermission:                                                                                     causePermission,

		// The same numbers, about the message or its recipient.
		"554 5.2.2 mailbox full; STOREDRV.Deliver.Exception:QuotaExceededException.MapiExceptionShutoffQuotaExceeded": "",
		"552 5.2.2 The recipient's inbox is out of storage space. - gsmtp":                                            "",
		"554 5.2.0 STOREDRV.Submission.Exception:InvalidRecipientsException":                                          "",
		"550 5.7.30 REQUIRETLS support required":                                                                      "",
		"550 5.7.30 This mail didn't pass DKIM authentication. - gsmtp":                                               "",
		"550 5.1.8 <a@nowhere.example>: Sender address rejected: Domain not found":                                    "",
		"550 5.4.1 Recipient address rejected: Access denied.":                                                        "",
		"554 5.7.1 <a@example.net>: Relay access denied":                                                              "",
		"454 Throttling failure: Maximum sending rate exceeded":                                                       "",
		"550 5.1.1 <submissionquotaexceeded@example.com>: Recipient address rejected: User unknown":                   "",
		"550 5.1.1 <a@b> sending paused for this account@example.com>: Recipient address rejected":                    "",
		"550 5.1.1 \"banned sending ip\"@example.com is unknown":                                                      "",
		"550 5.1.1 sendasdenied@example.com is unknown":                                                               "",
		"250 2.0.0 mail relay denied@example.com is queued":                                                           "",
	} {
		reply, ok := mail.ParseReply(text)
		if !ok {
			t.Fatalf("%q is no reply", text)
		}
		if got, _ := AboutAccount(reply); got.Cause != want {
			t.Errorf("%s: got %q, want %q", text, got.Cause, want)
		}
	}
	if _, ok := AboutAccount(mail.Reply{Code: 550, Lines: []string{"Daily SMTP relay limit ", "exceeded for user."}}); !ok {
		t.Error("a reply of two lines is not recognised")
	}
}

func TestADeniedSenderAtGoogleLeavesTheOthersAlone(t *testing.T) {
	reply, _ := mail.ParseReply(standin.GoogleSenderDenied)
	if r, _ := AboutAccount(reply); r.All || r.NeedsBackoff || !Read(reply, mail.CommandMail).Is(BadSender) {
		t.Errorf("got %+v", r)
	}
}
