// SPDX-License-Identifier: Apache-2.0

// Package background runs long-lived child processes.
package background

import (
	"fmt"
	"os"
	"os/exec"
)

// Process is a program that was started.
type Process struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// Start starts a command, and appends its output to the file log.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	cmd.Stdout = file
	cmd.Stderr = file
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, log: log, ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Err reports it
		close(p.ended)
	}()
	return p, nil
}

// Err returns nil while the process is running. After it exits, the error includes the tail of its log.
func (p *Process) Err() error {
	select {
	case <-p.ended:
	default:
		return nil
	}
	const enough = 1000
	output, _ := os.ReadFile(p.log)
	return fmt.Errorf("%s exited: %s; the tail of its log:\n%s", p.cmd, p.cmd.ProcessState,
		output[max(0, len(output)-enough):])
}

// Signal sends a signal to the program.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// Kill kills the process and waits for it. It returns an error if the process had already exited.
func (p *Process) Kill() error {
	err := p.Err()
	_ = p.cmd.Process.Kill() // it fails only if the program has ended
	<-p.ended
	return err
}
