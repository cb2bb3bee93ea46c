package sickhost

import (
	"fmt"
	"os"

	"github.com/postroad/postroad/test/e2e/harness"
)

// AddUser gives the administrator a context for a further user, with the name of that user.
func (s *Sites) AddUser(name, role string) {
	s.t.Helper()
	first := s.machines["paris"]
	first.Run(s.t, "", fmt.Sprintf("sudo postroadctl user add %s --role %s --file /home/ada/%[1]s.context", name, role)).OK(s.t)
	harness.Must(s.t, os.Chmod(first.Path("/home/ada/"+name+".context"), 0o644)) // Root hands the file over.
	first.Run(s.t, "", fmt.Sprintf("postroadctl context import /home/ada/%s.context --name %[1]s", name)).OK(s.t)
}
