package forward

import (
	"context"
	"net"
	"time"
)

// race makes n attempts, and returns the first connection with the number of its attempt. Each attempt begins when
// another has failed, or after the delay. If all fail, the error is that of the first. n must not be 0.
func race[C net.Conn](ctx context.Context, n int, delay time.Duration, attempt func(context.Context, int) (C, error)) (conn C, winner int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	decided := make(chan struct{})
	defer close(decided)
	conns, errs, ended := make([]C, n), make([]error, n), make(chan int)
	run := func(i int) {
		conns[i], errs[i] = attempt(ctx, i)
		select {
		case ended <- i:
		case <-decided:
			if errs[i] == nil {
				_ = conns[i].Close()
			}
		}
	}
	for begun, failed := 0, 0; failed < n; {
		var next <-chan time.Time
		if begun < n {
			go run(begun)
			begun++
			next = time.After(delay)
		}
		select {
		case <-next:
		case i := <-ended:
			if errs[i] == nil {
				return conns[i], i, nil
			}
			failed++
		}
	}
	return conn, 0, errs[0]
}

// outcome is the result of a dial.
type outcome struct {
	conn net.Conn
	err  error
}

// inBackground runs a dial. Once unwanted is closed, nobody reads the result, and leftOver gets the connection.
func inBackground(unwanted <-chan struct{}, dial func() (net.Conn, error), leftOver func(net.Conn)) <-chan outcome {
	result := make(chan outcome)
	go func() {
		conn, err := dial()
		select {
		case result <- outcome{conn, err}:
		case <-unwanted:
			if err == nil {
				leftOver(conn)
			}
		}
	}()
	return result
}
