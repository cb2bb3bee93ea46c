package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/directory/document"
)

const variablePrefix = "POSTROAD_"

// Variable returns the name of the variable that stands for a flag.
func Variable(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

var (
	// otherVariable matches what other commands, the units and the Compose file read.
	otherVariable = lazyregexp.New(`^POSTROAD_(CONFIG|CONTAINER|CONTEXT|DATA|ENDPOINT|ETCD|IMAGE|OWN_NAME|SUPERVISED|TEST_\w+)$`)
	// serviceVariable matches a line that Kubernetes adds for a Service named postroad or postroad-something.
	serviceVariable = lazyregexp.New(`^POSTROAD_(PORT=|SERVICE_|(\w+_)?(SERVICE_(HOST=|PORT)|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)))`)
)

// StrayVariable is a variable that begins like ours, and that nothing reads.
type StrayVariable struct {
	Name string
	// Meant are the variables with similar names.
	Meant []string
}

// StrayVariables finds the mistyped variables among lines of the form NAME=VALUE. It keeps no value, which may be a secret.
func StrayVariables(environment, flags []string) (found []StrayVariable) {
	for _, line := range environment {
		name, value, _ := strings.Cut(line, "=")
		typed, ours := strings.CutPrefix(strings.ToUpper(name), variablePrefix)
		known := slices.ContainsFunc(flags, func(flag string) bool { return Variable(flag) == name }) || otherVariable().MatchString(name)
		if !ours || known || strings.TrimSpace(value) == "" || serviceVariable().MatchString(line) {
			continue
		}
		stray := StrayVariable{Name: name}
		for _, flag := range similarFlags(flags, typed) {
			stray.Meant = append(stray.Meant, Variable(flag))
		}
		found = append(found, stray)
	}
	return found
}

// similarFlags also knows the words that other relays have for a setting.
func similarFlags(flags []string, typed string) []string {
	for _, synonym := range [][2]string{
		{"PASSWORD", secretFlag}, {"SECRET", secretFlag}, {"USER", "provider-user"}, {"RELAYHOST", "smart-host"}, {"MYNETWORKS", "relay-networks"},
	} {
		if strings.Contains(strings.ReplaceAll(typed, "_", ""), synonym[0]) {
			return synonym[1:]
		}
	}
	if similar := document.Similar(flags, typed); len(similar) > 0 {
		return similar[:1]
	}
	return slices.DeleteFunc(slices.Clone(flags), func(flag string) bool {
		return !strings.HasSuffix(Variable(flag), "_"+typed) && !strings.HasPrefix(variablePrefix+typed, Variable(flag)+"_")
	})
}

func (v StrayVariable) problem() error {
	if len(v.Meant) == 0 {
		return errors.New("no setting has this name; 'postroad init --help' lists the settings")
	}
	return fmt.Errorf("no setting has this name; did you mean %s?", strings.Join(v.Meant, " or "))
}

// warnOfStrays comes before all else, because a stray variable may be the reason why the command fails.
func (h *Host) warnOfStrays() {
	for _, v := range h.Strays {
		fmt.Fprintf(h.Log, "WARNING: %s is ignored: %v\n", v.Name, v.problem())
	}
}

// reportStrays tells doctor and status what the log has already. Only a command that stays takes its report back at the next start.
// A name that resembles no setting, such as POSTROAD_VERSION, may be the user's own, so only the log has it.
func (h *Host) reportStrays() {
	if !h.Foreground {
		return
	}
	for _, v := range h.Strays {
		if v.isMistyped() {
			h.tellDoctor(v.Name, v.problem(), "Correct the name of the variable or remove it, and start the host again.")
		}
	}
}

func (v StrayVariable) isMistyped() bool { return len(v.Meant) > 0 }
