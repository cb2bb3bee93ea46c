package recovery

import (
	"os"

	"golang.org/x/sys/unix"
)

// KeyFile is where `postroad init` leaves the key, beside node.yaml, if it cannot show it to a person.
const KeyFile = "recovery.key"

// IsTerminal reports whether a stream is a terminal. A key is printed nowhere else, because pipes
// and files may be logs.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// Notice is the text that shows the key to a person.
func (k Key) Notice() string {
	return "This is your recovery key. It is shown only once, and no host keeps it:\n\n    " + k.Secret() +
		"\n\nPut it into your password manager now. Whoever has it and a backup controls the organisation,\n" +
		"and can read the secrets of your providers."
}
