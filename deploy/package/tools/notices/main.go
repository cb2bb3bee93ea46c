// Notices finds the licences of the code of others that is linked into Postroad. Run it at the top of the repository:
//
//	notices check ARCH...     checks the licences of the source for these architectures, and builds nothing
//	notices text PROGRAM...   prints the notices for these built programs
//	notices sbom PROGRAM      copies the program's SBOM from standard input, and adds the licences
//
// Each form fails if a licence is unknown or not allowed.
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

var errUsage = errors.New("the arguments are check ARCH..., text PROGRAM... or sbom PROGRAM")

func run(args []string) error {
	if len(args) < 2 {
		return errUsage
	}
	switch args[0] {
	case "check":
		return check(args[1:])
	case "text":
		modules, err := ofPrograms(args[1:]...)
		if err != nil {
			return err
		}
		_, err = os.Stdout.WriteString(notices(modules))
		return err
	case "sbom":
		modules, err := ofPrograms(args[1:]...)
		if err != nil {
			return err
		}
		return completeSBOM(os.Stdout, os.Stdin, modules)
	}
	return errUsage
}

func check(architectures []string) error {
	linked := moduleSet{}
	for _, arch := range architectures {
		if err := linked.add([]string{"GOOS=linux", "GOARCH=" + arch, "CGO_ENABLED=0"}, "./cmd/postroad", "./cmd/postroadctl"); err != nil {
			return err
		}
	}
	_, err := linked.withLicences()
	return err
}
