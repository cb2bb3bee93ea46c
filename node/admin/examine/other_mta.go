package examine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/admin/doctor"
)

const nodeUnit = "postroad.service"

// mta is a mail server as Linux distributions package it.
type mta struct {
	name string
	// program must exist too, because Debian leaves the init script of a removed package enabled.
	program string
	// units begins with the unit that is enabled. Any of them may hold the processes.
	units []string
}

func knownMTAs() []mta {
	return []mta{
		{"Postfix", "/usr/sbin/postfix", []string{"postfix.service", "postfix@-.service"}},
		{"Exim", "/usr/sbin/exim4", []string{"exim4.service"}},
		{"Exim", "/usr/sbin/exim", []string{"exim.service"}},
		{"Sendmail", "/usr/sbin/sendmail-mta", []string{"sendmail.service"}},
		{"Sendmail", "/usr/sbin/sendmail.sendmail", []string{"sendmail.service"}},
		{"OpenSMTPD", "/usr/sbin/smtpd", []string{"opensmtpd.service"}},
		{"chasquid", "/usr/bin/chasquid", []string{"chasquid.service"}},
	}
}

// otherMTAs finds the mail servers that are stopped now, and that systemd will start beside the node at the next boot.
func otherMTAs(ctx context.Context) []doctor.Finding {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return []doctor.Finding{doctor.Skipped(doctor.OtherMTA, "This host does not run systemd.")}
	}
	installed := slices.DeleteFunc(knownMTAs(), func(m mta) bool {
		_, err := os.Stat(m.program)
		return err != nil
	})
	if len(installed) == 0 {
		return nil
	}
	args := []string{"show", "--property=Id,LoadState,SubState,WantedBy", nodeUnit}
	for _, m := range installed {
		args = append(args, m.units...)
	}
	shown, err := exec.CommandContext(ctx, "systemctl", args...).Output()
	if err != nil {
		return []doctor.Finding{cannotAskSystemd(installed[0], err)}
	}
	return judgeMTAs(installed, string(shown))
}

// cannotAskSystemd is the finding on a host without D-Bus, where systemd answers only root.
func cannotAskSystemd(m mta, err error) doctor.Finding {
	why := err.Error()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		said, _, _ := strings.Cut(strings.TrimSpace(string(exit.Stderr)), "\n")
		why = cmp.Or(strings.TrimSuffix(said, "."), why)
	}
	return doctor.Undecided(doctor.OtherMTA, fmt.Sprintf("%s is installed, and the node cannot ask systemd whether it starts at boot (%s). "+
		"Start D-Bus, which the node needs for that, or run `systemctl is-enabled %s` as root.", m.name, why, m.units[0]))
}

// judgeMTAs reads the output of `systemctl show`. A mail server that runs beside the node evidently uses other ports.
func judgeMTAs(installed []mta, shown string) (found []doctor.Finding) {
	units := map[string]map[string]string{}
	for block := range strings.SplitSeq(shown, "\n\n") {
		unit := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			key, value, _ := strings.Cut(line, "=")
			unit[key] = value
		}
		units[unit["Id"]] = unit
	}
	// Unlike UnitFileState, WantedBy also tells whether an init script is enabled.
	boots := func(name string) bool {
		return units[name]["LoadState"] == "loaded" && strings.Contains(units[name]["WantedBy"], ".target")
	}
	runs := func(name string) bool { return units[name]["SubState"] == "running" }
	for _, m := range installed {
		if boots(nodeUnit) && boots(m.units[0]) && !slices.ContainsFunc(m.units, runs) {
			found = append(found, doctor.Finding{Code: doctor.OtherMTA, Result: doctor.Warn, Object: m.units[0],
				Text:  m.name + " is stopped, but will start at the next boot. It may then take port 25 before the node does.",
				Cure:  "Disable it, unless you have given it other ports or addresses than the node.",
				Paste: "systemctl disable --now " + m.units[0]})
		}
	}
	return found
}
