package postfix

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

const socketUnit = `[Socket]
ListenStream=%s
SocketUser=postroad
SocketMode=0600
Accept=yes
MaxConnections=500

[Install]
WantedBy=sockets.target
`

const serviceUnit = `[Unit]
CollectMode=inactive-or-failed

[Service]
%s
StandardInput=socket
StandardError=journal
`

const untilServiceRuns = "Until then, the mail that the service checks gets its defaultAction, which is a temporary refusal unless you have set another."

// Debian's package of policyd-spf depends on Postfix, and is removed with it. The program only calls
// a library from another package, so the unit makes that call itself.
const (
	policydSPF        = "/usr/bin/policyd-spf"
	policydSPFLibrary = `/usr/bin/python3 -Ic "from spf_engine.policyd_spf import main; main()"`
	installPolicydSPF = "Run `apt install python3-spf-engine` there, even if it is installed, because the package of policyd-spf is removed with Postfix. " +
		"A new host also needs a copy of /etc/postfix-policyd-spf-python. "
)

var (
	notInUnitName = lazyregexp.New(`[^A-Za-z0-9_]+`)
	plainArgument = lazyregexp.New(`^[\w/.,:=@+-]+$`)
)

// writeUnits lets systemd start a spawn service for each connection, and returns the service's new address.
func (c *converter) writeUnits(s *service, setting string) (address string) {
	s.used = true
	unit := "policy-" + strings.Trim(notInUnitName().ReplaceAllString(s.name, "-"), "-")
	listen := strings.Replace(s.name, "localhost:", "127.0.0.1:", 1) // systemd looks up no names
	if s.kind == "unix" {
		listen = "/run/" + unit + ".sock"
	}
	if lines, ok := s.unitLines(); ok {
		c.Files[unit+".socket"] = fmt.Sprintf(socketUnit, listen)
		c.Files[unit+"@.service"] = fmt.Sprintf(serviceUnit, lines)
		c.Converted(s.String(), "the systemd units "+unit+".socket and "+unit+"@.service")
		install := "Install the program there. "
		if strings.Contains(lines, policydSPFLibrary) {
			install = installPolicydSPF
		}
		c.Step("Postfix started the policy service " + s.name + ", and systemd must do that on " + c.Server() + ". " + install + "Copy " +
			unit + ".socket and " + unit + "@.service, which the converter has written next to the folder of --passwords, to /etc/systemd/system, " +
			"and run `systemctl enable --now " + unit + ".socket`. " + untilServiceRuns)
	} else {
		c.NotPossible(setting, "The service in master.cf lacks user= or argv=, so the mail that it checks gets its defaultAction.",
			"Write systemd units that listen on "+listen+", as docs/refusing.md shows.")
	}
	return s.kind + ":" + listen
}

// unitLines turns the attributes of a spawn service into the lines of a systemd unit.
func (s *service) unitLines() (lines string, ok bool) {
	for i, word := range s.arguments {
		if name, isUser := strings.CutPrefix(word, "user="); isUser && plainArgument().MatchString(name) {
			lines = "User=" + strings.Replace(name, ":", "\nGroup=", 1) + "\n"
		} else if program, isCommand := strings.CutPrefix(word, "argv="); isCommand {
			command := append([]string{program}, s.arguments[i+1:]...)
			for j, argument := range command {
				if !plainArgument().MatchString(argument) { // systemd expands % and $ also in quotes
					command[j] = strconv.Quote(strings.NewReplacer("%", "%%", "$", "$$").Replace(unbrace(argument)))
				}
			}
			ok = lines != "" && program != ""
			if program == policydSPF { // DynamicUser makes the package's user if the host lacks it
				lines = lines + "DynamicUser=yes\n"
				command[0] = policydSPFLibrary
			}
			return lines + "ExecStart=" + strings.Join(command, " "), ok
		}
	}
	return "", false
}
