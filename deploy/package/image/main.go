// Image builds the container image without a container engine, and writes it to standard output:
//
//	image DOCKERFILE FOLDER ARCH NAME:TAG
//
// The archive suits `docker load` and `ctr images import`.
// Every date in it is SOURCE_DATE_EPOCH, so the same files give the same bytes.
package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 4 {
		return errors.New("the arguments are DOCKERFILE FOLDER ARCH NAME:TAG")
	}
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH must be a number of seconds: %w", err)
	}
	dockerfile, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	img, err := follow(string(dockerfile), os.DirFS(args[1]))
	if err != nil {
		return fmt.Errorf("%s: %w", args[0], err)
	}
	return img.write(os.Stdout, args[2], args[3], time.Unix(seconds, 0).UTC())
}
