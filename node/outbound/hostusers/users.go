package hostusers

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

type user struct {
	name, home, shell string
	uid, gid          uint32
}

var errNoUser = errors.New("this host has no user")

// getent also knows the users and groups from LDAP. It returns the fields of an entry, or none.
func getent(database, name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "getent", database, "--", name)
	out, err := cmd.Output()
	if err != nil && cmd.ProcessState.ExitCode() != 2 { // 2 means that the name was not found
		return nil, fmt.Errorf("getent cannot look %s up in %s: %w", name, database, err)
	}
	if f := strings.Split(strings.TrimSpace(string(out)), ":"); f[0] == name { // getent takes a number for an ID
		return f, nil
	}
	return nil, nil
}

func parseID(text string) (uint32, error) {
	id, err := strconv.ParseUint(text, 10, 32)
	return uint32(id), err
}

func lookUp(name string) (user, error) {
	f, err := getent("passwd", name)
	if err != nil {
		return user{}, err
	} else if len(f) != 7 {
		return user{}, fmt.Errorf("%w %s; add the user, or change the Recipient", errNoUser, name)
	}
	uid, errUID := parseID(f[2])
	gid, errGID := parseID(f[3])
	return user{name, f[5], f[6], uid, gid}, errors.Join(errUID, errGID)
}

// lookUpOwner reads NAME, NAME:GROUP or UID:GID. The owner of virtual mailboxes often has only numbers.
func lookUpOwner(owner string) (u user, err error) {
	name, group, hasGroup := strings.Cut(owner, ":")
	if u.uid, err = parseID(name); err != nil || !hasGroup {
		if u, err = lookUp(name); err != nil {
			return u, err
		}
	}
	if hasGroup {
		if u.gid, err = lookUpGroup(group); err != nil {
			return u, err
		}
	}
	if u.uid == 0 || u.gid == 0 {
		return u, fmt.Errorf("%s has the user or the group of root; name another user in %s", owner, ConfigFile)
	}
	return u, nil
}

func lookUpGroup(name string) (uint32, error) {
	if gid, err := parseID(name); err == nil {
		return gid, nil
	}
	f, err := getent("group", name)
	if err != nil {
		return 0, err
	} else if len(f) != 4 {
		return 0, fmt.Errorf("this host has no group %s; add the group", name)
	}
	return parseID(f[2])
}
