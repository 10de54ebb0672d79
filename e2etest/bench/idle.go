// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	servicesPerSpeaker = 5
	// idleSettleTime lets the gossip and the status updates of the startup end.
	idleSettleTime = 15 * time.Second
)

// idle measures CPU and memory usage while nothing happens.
func idle(ctx context.Context, c *cluster) error {
	size := c.opts.Size
	vips, err := c.deployHollowServices(ctx, servicesPerSpeaker*size.IdleSpeakers, l2Advertisement(""))
	if err != nil {
		return err
	}
	nodes, err := c.addHollowNodes(ctx, size.IdleSpeakers)
	if err != nil {
		return err
	}
	if err := startSpeakers(ctx, nodes); err != nil {
		return err
	}
	if _, err := c.stableOwners(ctx, settleTime, vips...); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, idleSettleTime); err != nil {
		return err
	}
	if err := c.checkSpeakers(len(nodes)); err != nil {
		return err
	}
	awaitProfiles := c.startProfiles(ctx, "idle", nodes, size.IdleWindow)
	defer awaitProfiles()
	return c.measureUsage(ctx)
}

// measureUsage records the CPU and memory usage of each speaker, and of all controller replicas together.
func (c *cluster) measureUsage(ctx context.Context) error {
	speakers := c.startCPUMeter("speaker")
	controllers := c.startCPUMeter("controller")
	if err := wait.Sleep(ctx, c.opts.Size.IdleWindow); err != nil {
		return err
	}
	speakerCPU, speakerErr := speakers.millicores()
	controllerCPU, controllerErr := controllers.millicores()
	if err := errors.Join(speakerErr, controllerErr); err != nil {
		return err
	}
	speakerMemory, speakerErr := c.memory("speaker")
	controllerMemory, controllerErr := c.memory("controller")
	if err := errors.Join(speakerErr, controllerErr); err != nil {
		return err
	}
	c.record(report.SpeakerCPU, speakerCPU...)
	c.record(report.SpeakerMemory, speakerMemory...)
	c.record(report.ControllerCPU, sum(controllerCPU))
	c.record(report.ControllerMemory, sum(controllerMemory))
	return nil
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
