package setup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ask repeats a question until the answer is valid.
func (h *Host) ask(ctx context.Context, terminal *bufio.Scanner, q question) error {
	hint := ""
	if q.usual != nil && q.usual() != "" {
		hint = " [" + q.usual() + "]"
	} else if q.optional {
		hint = " [none]"
	}
	for {
		fmt.Fprintf(h.Out, "%s%s: ", q.text, hint)
		answered := make(chan bool, 1)
		go func() { answered <- terminal.Scan() }() // a read does not notice Ctrl-C
		select {
		case <-ctx.Done():
			return errors.New("interrupted; nothing was changed")
		case ok := <-answered:
			if !ok {
				return fmt.Errorf("the question got no answer; give --%s", q.flag)
			}
		}
		answer := terminal.Text()
		if hint == " [none]" && strings.TrimSpace(answer) == "none" {
			answer = ""
		}
		err := q.take(answer)
		if err == nil {
			return nil
		}
		h.say("  %v", err)
	}
}

// askSecret reads a line from the terminal without an echo.
func (h *Host) askSecret(ctx context.Context, prompt string) ([]byte, error) {
	if f, ok := h.Terminal.(*os.File); ok {
		was, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
		if err != nil {
			return nil, err
		}
		silent := *was
		silent.Lflag &^= unix.ECHO
		if err := unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, &silent); err != nil {
			return nil, err
		}
		defer func() { _ = unix.IoctlSetTermios(int(f.Fd()), unix.TCSETS, was) }() // it has just worked
	}
	fmt.Fprint(h.Out, prompt)
	defer h.say("")
	typed := make(chan []byte, 1)
	go func() { // a read does not notice Ctrl-C
		line, _ := bufio.NewReader(h.Terminal).ReadBytes('\n') // without a line there is no key, which the caller reports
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
func (h *Host) confirm(ctx context.Context, r Recovery) (bool, error) {
	switch {
	case r.DryRun:
		h.say("Nothing was changed (dry run).")
		return false, nil
	case r.Yes:
		return true, nil
	case h.Terminal == nil:
		return false, errors.New("nothing was changed, because there is no terminal at which to ask; add --yes")
	}
	var answer string
	q := question{flag: "yes", value: &answer, text: "Go on?", usual: func() string { return "no" }, check: yesOrEmpty}
	if err := h.ask(ctx, bufio.NewScanner(h.Terminal), q); err != nil || answer == "" {
		return false, cmp.Or(err, errors.New("nothing was changed"))
	}
	return true, nil
}
