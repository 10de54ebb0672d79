// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command bench measures Herald and MetalLB in a lab, and updates the published figures.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/e2etest/bench"
	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type flags struct {
	setups                []string
	services              []int
	mode                  string
	events, profileDir    string
	speakers, samples     uint16
	render, noSave, smoke bool
}

func command() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "bench [BENCHMARK...]",
		Long: "Measure Herald and MetalLB in a lab, and update the published figures. See e2etest/bench/README.md." +
			"\n\nBenchmarks:\n  " + strings.Join(bench.Names(), "\n  "),
		Example:      "  bench cold-start --setup default --no-save",
		SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, names []string) error { return f.run(cmd.Context(), names) },
	}
	set := cmd.Flags()
	set.StringSliceVar(&f.setups, "setup", nil, "measure only these setups: default, fast, metallb or metallb-frr-k8s")
	set.IntSliceVar(&f.services, "services", nil, "run only the steps of growth and overload with this many Services")
	set.StringVar(&f.mode, "mode", "", "run only the steps of growth and overload in this mode: L2 or BGP")
	set.BoolVar(&f.render, "render", false, "update the pages from the stored results, without measuring")
	set.BoolVar(&f.noSave, "no-save", false, "only print the results")
	set.BoolVar(&f.smoke, "smoke", false, "take one sample, with few speakers and Services; implies --no-save")
	set.Uint16Var(&f.speakers, "speakers", 0, "run idle and cold-start with this many speakers; implies --no-save")
	set.Uint16Var(&f.samples, "samples", 0, "take this many samples of each event in growth; implies --no-save")
	set.StringVar(&f.profileDir, "profile", "", "`directory` for CPU profiles of Herald; implies --no-save")
	set.StringVar(&f.events, "events", ".*", "regular expression for the events of everyday and growth")
	return cmd
}

func (f flags) run(ctx context.Context, names []string) error {
	root, err := repo.Root()
	if err != nil {
		return err
	}
	if f.render {
		return report.Render(root)
	}
	if os.Geteuid() != 0 {
		return errors.New("creating network namespaces requires root: run it with sudo")
	}
	o := bench.Options{
		Benchmarks: names, Services: f.services, Mode: report.Mode(f.mode), Size: f.size(),
		ProfileDir: f.profileDir, Root: root, Log: os.Stdout,
	}
	if o.Events, err = regexp.Compile("^(" + f.events + ")$"); err != nil {
		return fmt.Errorf("--events: %w", err)
	}
	for _, setup := range f.setups {
		o.Setups = append(o.Setups, report.Setup(setup))
	}
	if f.saves() {
		o.Publish = func(results report.Results) error {
			if err := report.Save(root, results); err != nil {
				return err
			}
			return report.Render(root)
		}
	}
	return bench.Run(ctx, o)
}

// saves reports whether to publish the results. A run that departs from the published method is never saved.
func (f flags) saves() bool {
	return !f.noSave && !f.smoke && f.speakers == 0 && f.samples == 0 && f.profileDir == ""
}

func (f flags) size() bench.Size {
	size := bench.FullSize()
	if f.smoke {
		size = bench.SmokeSize()
	}
	if f.speakers > 0 {
		size.IdleSpeakers = int(f.speakers)
		size.ColdStartSpeakers = int(f.speakers)
	}
	if f.samples > 0 {
		size.EventSamples = int(f.samples)
		size.FewEventSamples = int(f.samples)
	}
	return size
}
