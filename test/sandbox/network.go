package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

func startLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return os.NewSyscallError("starting loopback", unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request))
}

// checkOnlyLoopbackUsed fails if the kernel has found no route for a packet or a connection over IPv4. A test may
// pass in spite of that, but on a user's machine the packet would have left.
func checkOnlyLoopbackUsed() error {
	table, err := os.ReadFile("/proc/net/snmp")
	if err != nil {
		return err
	}
	header, rest, _ := strings.Cut(string(table), "\n")
	column := slices.Index(strings.Fields(header), "OutNoRoutes")
	if column < 0 {
		return errors.New("/proc/net/snmp has no counter OutNoRoutes")
	}
	if count := strings.Fields(rest)[column]; count != "0" {
		return fmt.Errorf("the tests tried to reach an address beyond loopback, such as the machine's name server (attempts: %s)", count)
	}
	return nil
}
