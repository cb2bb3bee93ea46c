package harness

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Browser is a headless Chromium. It is driven by the DevTools protocol over a pair of pipes, so
// it opens no port.
type Browser struct {
	commands *os.File
	ended    chan struct{}

	mu       sync.Mutex
	last     int
	waiting  map[int]chan devtoolsMessage
	handlers map[string]func(devtoolsMessage) // for the events of each tab's session
}

// devtoolsMessage is a command, its answer or an event.
type devtoolsMessage struct {
	ID      int                       `json:"id,omitempty"`
	Session string                    `json:"sessionId,omitempty"`
	Method  string                    `json:"method,omitempty"`
	Params  json.RawMessage           `json:"params,omitempty"`
	Result  json.RawMessage           `json:"result,omitempty"`
	Error   *struct{ Message string } `json:"error,omitempty"`
}

type params = map[string]any

// Chromium starts a browser that runs until the test ends. It can resolve no host name but localhost.
// The headless shell has Chromium's engine without its windows, and opens a tab much faster.
func Chromium(t testing.TB) *Browser {
	t.Helper()
	return startChromium(t, "chromium-headless-shell", func(string) []string { return nil })
}

// ChromiumPastWarning is [Chromium] for a person who has accepted the warning about a node's internal certificate.
func ChromiumPastWarning(t testing.TB) *Browser {
	t.Helper()
	return startChromium(t, "chromium-headless-shell", func(string) []string { return []string{"--ignore-certificate-errors"} })
}

// ChromiumWith starts a browser that has imported a client certificate, as the manual describes it. The browser
// chooses the certificate without asking if it finds it suitable, and accepts the certificate of any server.
func ChromiumWith(t testing.TB, cert, key string) *Browser {
	t.Helper()
	return startChromium(t, "chromium", func(home string) []string {
		store := filepath.Join(home, ".pki", "nssdb")
		bundle := filepath.Join(home, "user.p12")
		Must(t, errors.Join(os.MkdirAll(store, 0o700), os.Mkdir(filepath.Join(home, "Default"), 0o700)))
		Command(t, "", Program(t, "openssl"), "pkcs12", "-export", "-in", cert, "-inkey", key, "-out", bundle, "-passout", "pass:secret").OK(t)
		Command(t, "", Program(t, "certutil"), "-N", "-d", "sql:"+store, "--empty-password").OK(t)
		Command(t, "", Program(t, "pk12util"), "-i", bundle, "-d", "sql:"+store, "-W", "secret").OK(t)
		WriteFile(t, filepath.Join(home, "Default", "Preferences"),
			`{"profile": {"content_settings": {"exceptions": {"auto_select_certificate": {"https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}}}}}}`)
		return []string{"--ignore-certificate-errors"}
	})
}

// startChromium lets prepare fill the browser's home folder and add flags.
func startChromium(t testing.TB, program string, prepare func(home string) []string) *Browser {
	t.Helper()
	theirIn, ourOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	ourIn, theirOut, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	home, err := os.MkdirTemp("", "chromium") // not t.TempDir, which fails if a dying helper process still writes
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(Program(t, program), "--headless", "--no-sandbox", "--remote-debugging-pipe", "--user-data-dir="+home,
		"--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking", "--disable-component-update",
		"--disable-extensions", "--hide-scrollbars", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
		// Even without a screen, each window would load its own controls as web pages, and start a spare process.
		"--disable-features=InitialWebUI,WebUIReloadButton,WebUIOmniboxPopup,WebUIOmniboxAimPopup,PreloadTopChromeWebUI,SpareRendererForSitePerProcess,RenderDocument")
	cmd.Args = append(cmd.Args, prepare(home)...)
	cmd.Env = append(os.Environ(), "HOME="+home, "TMPDIR="+home)
	cmd.ExtraFiles = []*os.File{theirIn, theirOut}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	theirIn.Close()
	theirOut.Close()
	b := &Browser{commands: ourOut, ended: make(chan struct{}), waiting: map[int]chan devtoolsMessage{}, handlers: map[string]func(devtoolsMessage){}}
	go b.read(ourIn)
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		ourOut.Close()
		ourIn.Close()
		_ = os.RemoveAll(home)
	})
	return b
}

func (b *Browser) read(from *os.File) {
	defer close(b.ended)
	for r := bufio.NewReader(from); ; {
		text, err := r.ReadBytes(0)
		var m devtoolsMessage
		if err != nil || json.Unmarshal(text[:len(text)-1], &m) != nil {
			return
		}
		b.mu.Lock()
		answer, handle := b.waiting[m.ID], b.handlers[m.Session]
		delete(b.waiting, m.ID)
		b.mu.Unlock()
		if answer != nil {
			answer <- m
		} else if handle != nil {
			handle(m)
		}
	}
}

// call sends a command to a tab's session, or without a session to the browser. result may be nil.
func (b *Browser) call(session, method string, with params, result any) error {
	answer := make(chan devtoolsMessage, 1)
	b.mu.Lock()
	b.last++
	m := devtoolsMessage{ID: b.last, Session: session, Method: method}
	b.waiting[m.ID] = answer
	b.mu.Unlock()
	if with != nil {
		m.Params = must(json.Marshal(with))
	}
	if _, err := b.commands.Write(append(must(json.Marshal(m)), 0)); err != nil {
		return err
	}
	select {
	case m = <-answer:
	case <-b.ended:
		return errors.New("the browser has ended")
	case <-time.After(patience):
		return fmt.Errorf("%s: no answer within %v", method, patience)
	}
	if m.Error != nil {
		return fmt.Errorf("%s: %s", method, m.Error.Message)
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(m.Result, result)
}
