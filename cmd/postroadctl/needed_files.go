package main

import (
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// fileAdvice returns the lines that tell how the host of a server gets its files.
func fileAdvice(n layout.Needs, inContainer bool) (lines []string) {
	host := sshHost(n.Server)
	var copied []layout.NeededFile
	var sources []string
	if !inContainer && host != "" { // The image has neither a shell nor ssh.
		copied, sources = oneCopy(n.Files)
	}
	var own, others []layout.NeededFile
	for _, f := range n.Files {
		switch {
		case isPerHost(f):
			own = append(own, f)
		case !slices.ContainsFunc(copied, func(c layout.NeededFile) bool { return c.Path == f.Path }):
			others = append(others, f)
		}
	}
	list := func(heading string, files []layout.NeededFile) {
		if len(files) > 0 {
			lines = append(lines, "", heading)
		}
		for _, f := range files {
			lines = append(lines, fmt.Sprintf("  %s (%s, %s)", shownPath(f.Path), f.Object, f.Field))
		}
	}
	list(n.Server.Name+" needs these files:", copied)
	if len(copied) > 0 {
		lines = append(lines, fmt.Sprintf("Once %s has the package, run this on a host that has the files (%s). It overwrites no file.", host, view.Few(sources)),
			"It skips files behind symbolic links, because a copy would enter backups. Install those and their links yourself.",
			copyCommand(host, copied))
	}
	access := "with the owner root:postroad and the mode 640"
	if inContainer {
		access = "in its container, readable for the group 6910"
	}
	list(fmt.Sprintf("%s needs these files, which you must install yourself, %s:", n.Server.Name, access), others)
	list(fmt.Sprintf("%s needs its own version of these files, %s. Do not copy those of another host:", n.Server.Name, access), own)
	return lines
}

func isPerHost(f layout.NeededFile) bool { return f.PerHost || recovery.IsOwnFile(f.Path) }

// shownPath keeps a line break in a path from forging a line of the advice.
func shownPath(file string) string {
	if quoted := strconv.Quote(file); quoted != `"`+file+`"` {
		return quoted
	}
	return file
}

// sshHost returns "" for an address that ssh could take for something else, such as an option.
func sshHost(s directory.Server) string {
	host, _, _ := net.SplitHostPort(directory.AdminAddress(s.Spec))
	if _, err := netip.ParseAddr(host); err != nil && mail.CheckDomain(host) != nil {
		return ""
	}
	return host
}

// oneCopy returns the most files that one command can copy, and the servers on which it can run.
func oneCopy(all []layout.NeededFile) (files []layout.NeededFile, sources []string) {
	all = slices.DeleteFunc(slices.Clone(all), func(f layout.NeededFile) bool { return isPerHost(f) || copyName(f.Path) == "" })
	for _, f := range all {
		for _, server := range f.Holders {
			held := slices.DeleteFunc(slices.Clone(all), func(other layout.NeededFile) bool { return !slices.Contains(other.Holders, server) })
			if len(held) > len(files) {
				files = held
			}
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	return files, slices.DeleteFunc(slices.Clone(files[0].Holders), func(server string) bool {
		return slices.ContainsFunc(files, func(f layout.NeededFile) bool { return !slices.Contains(f.Holders, server) })
	})
}

// copyName returns the name of a file within the configuration folder, or "" if the command must not copy the file.
// A file elsewhere belongs to another program, such as certbot.
// A control character does not survive the terminal, and tar gives a backslash a meaning of its own.
// tar also drops the spaces at the end of a name that it is told to exclude.
func copyName(file string) string {
	name, inFolder := strings.CutPrefix(path.Clean(file), container.Packaged().Etc+"/")
	mangled := strings.ContainsFunc(name, func(r rune) bool { return r == '\\' || !strconv.IsPrint(r) })
	if !inFolder || mangled || strings.Contains(name+"/", " /") {
		return ""
	}
	return name
}

// copyCommand returns one line that copies files to a host.
//
// It reads as the node's user, so that no object can make it copy a file that only root may read.
// tar looks the group up by name on the other host, and falls back on root's.
// The archive waits in the user's home there, because sudo can ask for a password only in a session whose input is the terminal.
// The first sudo asks for its password before ssh asks for another.
//
// A link keeps a secret out of backups, so find tells tar to exclude links, with all below them, and pipes.
// The shell ignores a failure inside a pipeline. So the second tar gets the names too, and fails for each that the archive lacks.
func copyCommand(host string, files []layout.NeededFile) string {
	var names []string
	for _, f := range files {
		name := copyName(f.Path)
		for ; name != "."; name = path.Dir(name) { // Folders that tar makes by itself would have root's umask.
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for i, name := range names {
		names[i] = syntax.ShellWord(name)
	}
	const archive = ".postroad-files.tar"
	etc := container.Packaged().Etc
	members := " --no-recursion -- " + strings.Join(names, " ")
	failure := "The copy is incomplete. Install the missing files yourself. If ssh failed, delete ~/" + archive + " on " + host + "."
	host = syntax.ShellWord(host)
	links := "sudo find " + etc + `/ -type l,p -printf '%P\n'`
	pack := "sudo -u postroad tar -C " + etc + " -cf - --owner=root:0 --group=postroad:0 --mode=a=,u+rwX,g+rX --anchored --no-wildcards -X -" + members
	send := "ssh " + host + " 'umask 077 && cat >" + archive + "'"
	unpack := "ssh -t " + host + " " + syntax.ShellWord(`trap "rm `+archive+`" EXIT; sudo tar -C `+etc+" -xvf "+archive+" --skip-old-files"+members)
	return "sudo true && " + links + " | " + pack + " | " + send + " && " + unpack + " || { echo " + syntax.ShellWord(failure) + " >&2; false; }"
}

// adviseOfNewFiles names the files that servers need because of an edit.
func (c *cli) adviseOfNewFiles(l layout.Layout, e layout.Edit) {
	all, err := l.NewNeeds(e)
	for _, n := range all {
		c.note(fileAdvice(n, container.Inside()))
	}
	c.warnOfUnknownFiles(err)
}

// warnOfUnknownFiles lets a command go on whose change is already made.
func (c *cli) warnOfUnknownFiles(err error) {
	if err != nil {
		c.warn([]string{fmt.Sprintf("the files that servers need are not known: %v; run 'postroadctl doctor' afterwards", err)})
	}
}
