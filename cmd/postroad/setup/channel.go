package setup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
)

// channelFile holds the URL of the first channel.
const channelFile = "channel.url"

const (
	channelMail  = "mail"
	channelTypes = "slack, teams, ntfy, webhook, mail or heartbeat"
)

func checkChannel(s string) (string, error) {
	if s = strings.ToLower(s); !slices.Contains([]string{"slack", "teams", "ntfy", "webhook", channelMail, "heartbeat"}, s) {
		return "", errors.New("must be " + channelTypes)
	}
	return s, nil
}

func (a *Answers) checkChannelTo(s string) (string, error) {
	if a.Channel != channelMail {
		return "", errors.New("is only used with --channel mail")
	}
	if _, err := mail.ParseAddress(s); err != nil || !strings.Contains(s, "@") {
		return "", errors.New("must be one mail address, such as oncall@example.net")
	}
	return s, nil
}

// completeChannel gets the address or the URL that the type of the channel needs. terminal may be nil.
func (p prompter) completeChannel(ctx context.Context, terminal *bufio.Scanner, a *Answers) error {
	switch needsURL := a.Channel != "" && a.Channel != channelMail; {
	case a.ChannelURLFile != "" && !needsURL:
		return errors.New("--channel-url-file: also give --channel with slack, teams, ntfy, webhook or heartbeat")
	case strings.Contains(a.ChannelURLFile, "://"):
		return errors.New("--channel-url-file: the flag names a file, because every user of the host can read a command line; write the URL into a file")
	case a.ChannelURLFile != "":
		return a.readChannelURL()
	case needsURL && terminal == nil:
		return errors.New("--channel-url-file: a file with the channel's URL is required")
	case needsURL:
		return p.ask(ctx, terminal, question{flag: "channel-url-file", value: &a.channelURL, text: "The channel's URL", check: checkChannelURL})
	case a.Channel == "" || a.ChannelTo != "":
		return nil
	case terminal == nil:
		return errors.New("--channel-to: an address is required with --channel mail")
	}
	return p.ask(ctx, terminal, question{flag: "channel-to", value: &a.ChannelTo, text: "The address for alerts", check: a.checkChannelTo})
}

func (a *Answers) readChannelURL() error {
	if err := checkRereadable(a.ChannelURLFile); err != nil {
		return fmt.Errorf("--channel-url-file: %s %w", a.ChannelURLFile, err)
	}
	text, err := httppost.ReadSecret(a.ChannelURLFile)
	if err == nil {
		a.channelURL, err = checkChannelURL(text)
	}
	if err != nil {
		return fmt.Errorf("--channel-url-file: %w", err)
	}
	return nil
}

func checkChannelURL(s string) (string, error) {
	if _, ok := httppost.ParseURL(s); !ok {
		return "", errors.New("must be a URL that begins with https:// or http://")
	}
	return s, nil
}

// writeChannel stores the URL before the answers are stored, because a later run does not ask for it again.
func (f *founder) writeChannel(a Answers, p progress) error {
	if a.channelURL == "" {
		return nil
	}
	if old, err := httppost.ReadSecret(f.etc(channelFile)); err == nil && old != a.channelURL {
		return fmt.Errorf("%s has another URL, and nothing is overwritten; delete the file, or name it with --channel-url-file", f.etc(channelFile))
	}
	// In a container, a folder with other files than setup.json would be taken for the user's own.
	if err := f.writeProgress(p); err != nil {
		return err
	}
	return f.write(channelFile, []byte(a.channelURL+"\n"))
}

// tryChannel sends a test message. A failure does not fail the setup, and doctor repeats it with its cure.
func (f *founder) tryChannel(ctx context.Context, a Answers) {
	switch {
	case a.Channel == "":
		f.say("- Alerts are not set up. To add a channel, see %s.", f.manual("monitoring.md"))
	case a.Channel == channelMail && a.AwaitsProvider():
		f.say("- When the connector works, run 'postroadctl notify test'. Alerts by mail fail when the provider does, so add a second channel.")
	default:
		f.say("\nRunning 'postroadctl notify test':\n")
		_ = f.ctl.command(ctx, "notify", "test").Run() // the command has printed why it failed
	}
}
