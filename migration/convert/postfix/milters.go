package postfix

import (
	"path"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func (l *listener) convertMilters() {
	if !l.overrides("no_milters") {
		l.spec.Milters = l.milters("smtpd_milters", "milters")
	}
	const name = "milter_macro_daemon_name"
	if l.changed(name) && l.spec.Milters != nil {
		l.spec.MilterDaemonName = l.get(name)
		l.converted(name, "milterDaemonName")
	} else if l.service.options[name] != nil {
		l.NotNeeded(l.label(name), "The service has no milter.")
	}
}

// convertLocalMilters converts the milters for mail from sendmail, which Postfix's cleanup service asks.
func (c *converter) convertLocalMilters() {
	const name = "non_smtpd_milters"
	pickup := c.pickup()
	if pickup.overrides("no_milters") {
		return
	}
	cleanup := view{c, c.source.service(pickup.get("cleanup_service_name"), "unix")}
	milters := cleanup.milters(name, "localMilters of the Server; mail that they refuse is kept in the folder pickup/bad, and not bounced")
	if milters == nil {
		return
	}
	c.ServerSpec().LocalMilters = milters
	if cleanup.changed("milter_macro_daemon_name") {
		cleanup.notPossible("milter_macro_daemon_name", "For mail from sendmail, milters get the server's name as {daemon_name}.",
			"Let the milter recognise that mail by the client 127.0.0.1.")
	}
}

// milters reads a list of milters.
func (v view) milters(name, into string) (all []*directoryv1.Milter) {
	for _, written := range v.list(name) {
		words := list(unbrace(written))
		if len(words) == 0 {
			continue
		}
		action := v.get("milter_default_action")
		m := &directoryv1.Milter{Address: words[0], Timeouts: orNil(&directoryv1.MilterTimeouts{
			Connect: v.period("milter_connect_timeout", "milters"),
			Command: v.period("milter_command_timeout", "milters"),
			Content: v.period("milter_content_timeout", "milters"),
		})}
		for _, option := range words[1:] {
			if key, value, _ := cutAssignment(unbrace(option)); key == "default_action" {
				action = value
			} else {
				v.NotPossible(v.label(name)+", "+option, "The converter reads only default_action among the options of one milter.",
					"Set timeouts of that milter in the converted file.")
			}
		}
		m.OnFailure = map[string]directoryv1.MilterFailure{
			"accept":     directoryv1.MilterFailure_MILTER_FAILURE_ACCEPT,
			"reject":     directoryv1.MilterFailure_MILTER_FAILURE_REFUSE,
			"quarantine": directoryv1.MilterFailure_MILTER_FAILURE_QUARANTINE,
		}[action]
		if kind, socket, _ := strings.Cut(m.Address, ":"); kind == "unix" || kind == "local" {
			m.Address = "unix:" + v.socketPath(socket)
			v.converted(name, into+"; the user postroad must be able to reach "+m.Address)
		} else {
			v.converted(name, into)
		}
		v.convertedIfSet("milters", "milter_default_action")
		all = append(all, m)
	}
	return all
}

// socketPath is where a service finds a socket. A service in a chroot has the queue directory as its root.
func (v view) socketPath(socket string) string {
	if v.chrooted() || !path.IsAbs(socket) {
		return path.Join(v.get("queue_directory"), socket)
	}
	return socket
}

func (v view) chrooted() bool {
	return v.service != nil && (v.service.chroot == "y" || v.service.chroot == "-" && v.peek("compatibility_level") == "0")
}
