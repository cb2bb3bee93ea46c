package setup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// prompter asks the administrator questions. It knows nothing else of the host.
type prompter struct {
	terminal io.Reader // It is nil if nobody can be asked.
	out      io.Writer
}

// newPrompter returns a prompter for the host's terminal.
func newPrompter(h *Host) prompter { return prompter{terminal: h.Terminal, out: h.Out} }

// say prints a line.
func (p prompter) say(format string, args ...any) { fmt.Fprintf(p.out, format+"\n", args...) }

// ask repeats a question until the answer is valid.
func (p prompter) ask(ctx context.Context, terminal *bufio.Scanner, q question) error {
	// Enter must not choose a password in place of OAuth, because Microsoft is ending that sign-in.
	insists := q.flag == "provider-tenant"
	if q.source != nil && q.source() != "" {
		q.text += ", from your " + q.source()
	}
	hint := ""
	if q.usual != nil && q.usual() != "" {
		hint = " [" + q.usual() + "]"
	} else if q.mayBeEmpty() && !insists {
		hint = " [none]"
	}
	for {
		fmt.Fprintf(p.out, "%s%s: ", q.text, hint)
		answer, err := readLine(ctx, terminal, q)
		if err == nil && q.flag == "provider" && q.optional {
			answer, err = p.choosePreset(ctx, terminal, answer)
		}
		if err != nil {
			return err
		}
		if hint == " [none]" && strings.TrimSpace(answer) == none {
			answer = ""
		}
		if insists && strings.TrimSpace(answer) == "" {
			p.say("  a value is required: register an application in Microsoft Entra, as microsoft-365.md in the manual describes")
			continue
		}
		if err = q.take(answer); err == nil {
			return nil
		}
		p.say("  %v", err)
	}
}

// readLine waits for the next line of the answer to a question.
func readLine(ctx context.Context, terminal *bufio.Scanner, q question) (string, error) {
	answered := make(chan bool, 1)
	go func() { answered <- terminal.Scan() }() // a read does not notice Ctrl-C
	select {
	case <-ctx.Done():
		return "", errors.New("interrupted; nothing was changed")
	case ok := <-answered:
		if !ok {
			return "", fmt.Errorf("no answer was entered; give --%s", q.flag)
		}
	}
	return terminal.Text(), nil
}

// hideInput switches the terminal's echo off until restore is called.
func (p prompter) hideInput() (restore func(), err error) {
	f, ok := p.terminal.(*os.File)
	if !ok {
		return func() {}, nil
	}
	was, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	if err != nil {
		return nil, err
	}
	silent := *was
	silent.Lflag &^= unix.ECHO
	if err := unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, &silent); err != nil {
		return nil, err
	}
	return func() { _ = unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, was) }, nil // it has just worked
}

// askSecret reads a line from the terminal without an echo.
func (p prompter) askSecret(ctx context.Context, prompt string) ([]byte, error) {
	restore, err := p.hideInput()
	if err != nil {
		return nil, err
	}
	defer restore()
	fmt.Fprint(p.out, prompt)
	defer p.say("")
	typed := make(chan []byte, 1)
	go func() { // a read does not notice Ctrl-C
		line, _ := bufio.NewReader(p.terminal).ReadBytes('\n') // without a line there is no key, which the caller reports
		typed <- line
	}()
	select {
	case <-ctx.Done():
		return nil, errors.New("interrupted; nothing was changed")
	case line := <-typed:
		return line, nil
	}
}

// confirm reports whether the command may make the changes that it has shown.
func (p prompter) confirm(ctx context.Context, r Recovery) (bool, error) {
	switch {
	case r.DryRun:
		p.say("Nothing was changed (dry run).")
		return false, nil
	case r.Yes:
		return true, nil
	case p.terminal == nil:
		return false, errors.New("nothing was changed, because there is no terminal at which to ask; add --yes")
	}
	var answer string
	q := question{flag: "yes", value: &answer, text: "Go on?", usual: func() string { return "no" }, check: yesOrEmpty}
	if err := p.ask(ctx, bufio.NewScanner(p.terminal), q); err != nil || answer == "" {
		return false, cmp.Or(err, errors.New("nothing was changed"))
	}
	return true, nil
}
