package setup

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
)

// checkContexts refuses a file of contexts that could not be extended later.
func checkContexts() error {
	path, err := contexts.Path()
	if err == nil {
		_, err = contexts.Read(path)
	}
	return err
}

// contextSaver stores an administrator's context, which is the certificate and the endpoints that postroadctl uses.
type contextSaver struct {
	host *Host
	// replaces says that a context of the same name and CA is replaced, because it may have expired or been withdrawn.
	replaces bool
}

// save gives the first administrator a context, and returns it with the path of its file. Under
// sudo, both root and the calling user get it: only root can read the CA and the organisation file.
func (s contextSaver) save(ca *trust.Authority, a Answers) (contexts.Context, string, error) {
	roots, err := os.ReadFile(s.host.etc("ca", trust.AuthorityCert)) // it also has the earlier roots that hosts may still use
	if err != nil {
		return contexts.Context{}, "", err
	}
	c, err := contexts.Issue(ca, roots,
		trust.Name{Organization: a.Organization, Role: trust.RoleAdmin, Name: a.Admin}, time.Now())
	if err != nil {
		return c, "", err
	}
	c.Endpoints = []string{"unix:" + s.host.socket(), a.At(portAdmin)}
	c.CADir = s.host.etc("ca")
	path, err := contexts.Path()
	if err != nil {
		return c, "", err
	}
	caller := sudoUser()
	var callers string
	if caller != nil {
		callers = contextsOf(caller)
		// sudo -E keeps the caller's HOME, where root must not leave files of its own.
		if root, err := user.LookupId("0"); err == nil {
			path = contextsOf(root)
		}
	}
	if c, err = s.add(path, c); err != nil {
		return c, "", err
	}
	s.host.say("Saved the administrator's certificate for postroadctl (the context %s) in %s.", c.Name, path)
	if caller != nil {
		theirs := c
		theirs.Endpoints = []string{a.At(portAdmin)} // the socket is closed to that user
		err := asUser(caller, func() error {
			_, err := s.add(callers, theirs)
			return err
		})
		if err != nil { // as with a home folder that does not exist
			s.host.say("The user %s did not get the context, and has to run postroadctl with sudo: %v", caller.Username, err)
		} else {
			s.host.say("Saved it for the user %s too, in %s.", caller.Username, callers)
		}
	}
	return c, path, nil
}

// add makes c the current context in the file at path. It keeps the context of an earlier run instead, unless replaces is
// set. It gives c another name if a context of another CA has its name.
func (s contextSaver) add(path string, c contexts.Context) (contexts.Context, error) {
	err := contexts.Update(path, func(f *contexts.File) error {
		for n, first := 2, c.Name; f.Find(c.Name) != nil && f.Find(c.Name).CA != c.CA; n++ {
			c.Name = fmt.Sprintf("%s-%d", first, n)
		}
		if earlier := f.Find(c.Name); earlier != nil && !s.replaces {
			c = *earlier
		}
		f.Put(c)
		f.Current = c.Name
		return nil
	})
	return c, err
}

// sudoUser is the user who ran this command with sudo. It is nil without sudo, and if the file of
// contexts was named.
func sudoUser() *user.User {
	if os.Geteuid() != 0 || os.Getenv(contexts.PathVariable) != "" {
		return nil
	}
	u, err := user.LookupId(os.Getenv("SUDO_UID"))
	if err != nil || u.Uid == "0" {
		return nil
	}
	return u
}

func contextsOf(u *user.User) string {
	return filepath.Join(u.HomeDir, ".config", "postroad", "contexts.yaml")
}

// asUser runs f with a user's rights to files. The user then owns what f creates, and a link in the
// user's home cannot lead root to write elsewhere.
func asUser(u *user.User, f func() error) error {
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	runtime.LockOSThread() // these IDs belong to the thread
	defer runtime.UnlockOSThread()
	defer unix.Setfsgid(os.Getegid())
	defer unix.Setfsuid(0)
	if err := unix.Setfsgid(gid); err != nil {
		return err
	}
	if err := unix.Setfsuid(uid); err != nil {
		return err
	}
	return f()
}

// withContext notes in an escrow that a context is saved on the host of a Server.
func withContext(e *recovery.Escrow, ca *trust.Authority, server string, c contexts.Context) (*recovery.Escrow, error) {
	holder, cert, err := c.Holder()
	if err != nil {
		return nil, err
	}
	return e.WithContext(ca, recovery.HostContext{Server: server, Admin: holder.Name, Issued: trust.IssuedAt(cert)})
}
