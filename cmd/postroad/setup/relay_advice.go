package setup

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// adviseRelay says what the administrator of a relay needs for the first message, and no more.
func (f *founder) adviseRelay(ctx context.Context, a Answers) error {
	if a.Provider == "" && a.SmartHost != "" { // a provider signs by itself
		keys, err := f.makeKeys(ctx)
		if err != nil {
			return err
		}
		if needsPublishing(keys) {
			f.say("\nTo sign mail with DKIM, publish this DNS record, and then run 'postroadctl dkim publish':")
		} else {
			f.say("\nMail is signed with DKIM as soon as DNS has this record:")
		}
		printKeyRecords(f.Out, keys)
	}
	f.say("\nWhat to do next:")
	switch {
	case a.AwaitsProvider() && f.follows():
		f.say("- Put the SMTPConnector internet for your provider into %s, unless it is there. Mail is queued until then.", f.File)
	case a.AwaitsProvider() && f.inImage:
		f.say("- Mail is queued until the relay has a provider. Start the container with POSTROAD_PROVIDER or POSTROAD_SMART_HOST.")
	case a.AwaitsProvider():
		f.say("- Mail is queued until you give the SMTPConnector internet a provider with 'postroad reconfigure'. See %s.", f.manual("providers.md"))
	case a.provider().OneSender && a.Sender == "":
		f.say("- The provider may accept only mail from %s, so give your devices that sender.", a.User())
	}
	if a.RelayNetworks == "" {
		f.say("- No device may relay yet. Allow each one with 'postroadctl device allow NAME ADDRESS'.")
	} else if f.inImage {
		f.say("- Let your devices send to the published SMTP port of this container, without a password.")
	} else {
		f.say("- Let your devices send to %s, without a password.", a.At(portSMTP))
	}
	f.adviseOfACME(a)
	if f.follows() {
		f.say("- To change a setting, edit %s.", f.File)
	} else if f.inImage {
		f.say("- To change a setting, change its variable, or run 'postroadctl patch KIND NAME FIELD=VALUE'.")
	} else {
		f.say("- To change a setting, run 'postroadctl patch KIND NAME FIELD=VALUE'.")
	}
	f.tryChannel(ctx, a)
	f.ctl.showConsole(ctx, a.Address, a.Admin)
	return nil
}

// finishRelay signs in to the provider, and sends a test message or says how to. Neither can fail the setup.
func (f *founder) finishRelay(ctx context.Context, a Answers) {
	f.ctl.warnOfOtherMTA(ctx)
	if a.AwaitsProvider() && !f.follows() {
		f.say("\nThe host is set up. Mail is queued until you apply a connector for your provider.")
		return
	}
	works := f.trySignIn(ctx, a)
	if !works || !f.offerTestMessage(ctx, a) {
		command := "postroad"
		if f.inImage {
			command = "docker exec -i CONTAINER postroad"
		}
		recipient := "you@example.net"
		if a.InsideOnly() {
			recipient = "you@" + a.Domain
		}
		f.say("\nTo send a test message, run this command with your own address:\n  echo 'Subject: Test' | %s sendmail -f %s %s",
			command, a.postmaster(), recipient)
	}
	f.say("\nThe host is set up.")
}

func (a Answers) postmaster() string { return a.Admin + "@" + a.Domain }

const (
	// quietWait is how long a command waits for a smart host before it prints stillWaiting.
	quietWait    = 8 * time.Second
	stillWaiting = "There is no answer yet from the smart host. Waiting for it ..."
	// signInWait covers the timeout of a mute host, and the two slow greetings of a test with a password.
	signInWait = 90 * time.Second
)

// trySignIn has the node connect to its smart host as it does for mail, and reports whether that has worked.
func (f *founder) trySignIn(ctx context.Context, a Answers) bool {
	end := time.Now().Add(signInWait)
	findings := f.checkSmartHost(ctx)
	if awaitsAnswer(findings) {
		f.say("\n%s", stillWaiting)
	}
	for awaitsAnswer(findings) && time.Now().Before(end) { // Each run waits some seconds for the same session.
		findings = f.checkSmartHost(ctx)
	}
	text, works := f.judgeSignIn(a, findings)
	f.say("\n%s", text)
	return works
}

func awaitsAnswer(findings []*doctorv1.Finding) bool {
	return slices.ContainsFunc(findings, doctor.IsPending) && doctor.Failed(findings) == nil
}

func (f *founder) checkSmartHost(ctx context.Context) []*doctorv1.Finding {
	checks := []string{doctor.PasswordFile, doctor.SmartHostName, doctor.SmartHost, doctor.SmartHostTLS, doctor.SmartHostLogin}
	cmd := f.ctl.command(ctx, "doctor", "--one", "--check", strings.Join(checks, ","), "--output", "json")
	cmd.Stdout, cmd.Stderr = nil, nil
	answer, _ := cmd.Output() // a failed check is an exit code, and any other failure leaves no findings
	var diagnosis doctorv1.ExamineResponse
	_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, &diagnosis)
	return diagnosis.GetFindings()
}

func isFault(f *doctorv1.Finding) bool {
	return f.GetResult() == doctor.Fail || f.GetResult() == doctor.Warn
}

// judgeSignIn claims success only if doctor has seen it.
func (f *founder) judgeSignIn(a Answers, findings []*doctorv1.Finding) (text string, works bool) {
	name := a.destination()
	if name == "" {
		name = "its smart host" // which the followed file names
	}
	for _, found := range findings {
		if isFault(found) && found.GetCausedBy() == "" {
			text += fmt.Sprintf("  %s\n  %s\n", found.GetText(), strings.TrimSpace(found.GetCure()+"\n  "+found.GetPaste()))
		}
	}
	reached := slices.ContainsFunc(findings, func(found *doctorv1.Finding) bool {
		return found.GetCode() == doctor.SmartHost && found.GetResult() == doctor.Pass
	})
	switch {
	case awaitsAnswer(findings):
		return fmt.Sprintf("There is no answer yet from %s. The test continues, and 'postroadctl doctor' shows its result.", name), false
	case text != "":
		ofSecret := a.SecretKind != "" && slices.ContainsFunc(findings, func(found *doctorv1.Finding) bool {
			return found.GetCode() == doctor.SmartHostLogin && isFault(found)
		})
		if ofSecret && !f.inImage {
			text += "  The relay reads its secret from " + f.etc(a.secretFile()) + ".\n"
		}
		return fmt.Sprintf("WARNING: The relay cannot send through %s yet, so mail will be queued.\n%s  Run 'postroadctl doctor' to test again.", name, text), false
	case !reached:
		return fmt.Sprintf("It is not known whether the relay can send through %s. Run 'postroadctl doctor'.", name), false
	case a.SecretKind == "" || a.provider().RefusesCredentials():
		return fmt.Sprintf("Connected to %s. Send a test message to an address outside your domain to check that it relays for this host.", name), true
	}
	return fmt.Sprintf("Authenticated to %s as %s. Send a test message to check that the account may send.", name, a.User()), true
}

// offerTestMessage reports whether it has sent a message. A script is not asked, even at a terminal.
func (f *founder) offerTestMessage(ctx context.Context, a Answers) bool {
	if !a.Typed || f.Terminal == nil {
		return false
	}
	var to string
	q := question{flag: "test message", value: &to, text: "The address that gets a test message", optional: true, check: checkMailAddress}
	if newPrompter(f.Host).ask(ctx, bufio.NewScanner(f.Terminal), q) != nil || to == "" {
		return false
	}
	cmd := exec.CommandContext(ctx, f.executable, "sendmail", "--data", f.data(), "-f", a.postmaster(), "--", to)
	cmd.Stdin = strings.NewReader(fmt.Sprintf("To: %s\nSubject: Test\n\nThe relay %s works.\n", to, a.Hostname))
	cmd.Stderr = f.Out
	if cmd.Run() != nil {
		return false
	}
	f.say("The test message is queued. If it does not arrive, 'postroadctl track find --recipient %s' shows why.", to)
	return true
}

// manual names a page of the manual. The image has no copy of it.
func (h *Host) manual(page string) string {
	if h.inImage {
		return page + " in the manual"
	}
	return "/usr/share/doc/postroad/" + page
}
