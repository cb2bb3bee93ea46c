package up

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/cmd/endpoints"
)

func silent(string, ...any) {}

// What an `up` that was killed left behind is waited for; what stays is named.
func TestOutlast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "processes")
		first, err := outlast(t.Context(), path, silent)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		if _, err := outlast(t.Context(), path, silent); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("a second one while the first lives: %v", err)
		}
		if waited := time.Since(start); waited < stopWithin {
			t.Errorf("gave up after %v, while a node may drain for %v", waited, stopWithin)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := outlast(ctx, path, silent); err != context.DeadlineExceeded {
			t.Errorf("Ctrl-C while waiting: %v", err)
		}
		time.AfterFunc(time.Second, func() { first.Close() })
		second, err := outlast(t.Context(), path, silent)
		if err != nil {
			t.Fatal(err)
		}
		second.Close()
	})
}

// The lock lives as long as a child that inherited it.
func TestChildrenHoldTheFolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "processes")
	f, err := outlast(t.Context(), path, silent)
	if err != nil {
		t.Fatal(err)
	}
	cat := exec.Command("cat") // ends with its standard input
	cat.ExtraFiles = []*os.File{f}
	in, err := cat.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cat.Start(); err != nil {
		t.Fatal(err)
	}
	f.Close()
	held := false
	next, err := outlast(t.Context(), path, func(string, ...any) { held = true; in.Close() })
	if err != nil || !held {
		t.Errorf("the folder was free while a child lived (%v)", err)
	} else {
		next.Close()
	}
	if err := cat.Wait(); err != nil {
		t.Error(err)
	}
}

type writer func([]byte) (int, error)

func (w writer) Write(b []byte) (int, error) { return w(b) }

// While the next `up` waits for the nodes of one that was killed, nobody takes
// the old endpoints for its own.
func TestOldEndpointsGoFirst(t *testing.T) {
	data := t.TempDir()
	if err := (&endpoints.File{PID: 1, Nodes: []endpoints.Node{{Name: "paris-1"}}}).Write(data); err != nil {
		t.Fatal(err)
	}
	node, err := outlast(t.Context(), layout(data).processes(), silent)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	err = Run(ctx, Options{Data: data, Stdout: writer(func(b []byte) (int, error) {
		if _, err := endpoints.Read(data); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is there (%v) at %q", endpoints.FileName, err, b)
		}
		interrupt()
		return len(b), nil
	})})
	if err != context.Canceled {
		t.Errorf("it did not wait for the node: %v", err)
	}
}

func TestForeignEndpointsAreKept(t *testing.T) {
	data := t.TempDir()
	file := filepath.Join(data, endpoints.FileName)
	if err := os.WriteFile(file, []byte("[]"), 0o644); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	err := Run(ctx, Options{Data: data, Stdout: &strings.Builder{}})
	if text, _ := os.ReadFile(file); string(text) != "[]" || err == nil || !strings.Contains(err.Error(), "another program") {
		t.Errorf("the file holds %q, and the error is %v", text, err)
	}
}
