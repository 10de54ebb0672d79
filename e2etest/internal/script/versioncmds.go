// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/heraldlb/herald/e2etest/internal/metallb"
	"github.com/heraldlb/herald/e2etest/lab"
)

func versionCommands() map[string]command {
	return map[string]command{
		"other-version": {
			usage: "",
			help: "Build a speaker that sends its claims in a message type which a normal speaker does not know, " +
				"and the other way round. $other_speaker is the binary.",
			beforeLab: true,
			run:       otherVersion,
		},
		"metallb": {
			usage: "[frr|frr-k8s]",
			help: "Build the real MetalLB. $metallb is the directory of its source, with its manifests, and " +
				"$metallb_bin that of the programs controller and speaker, and of frr.tar or frr-k8s.tar, the " +
				"images for that BGP mode, if they are asked for. The scenario's timeout is suspended.",
			beforeLab: true,
			run:       buildMetalLB,
		},
	}
}

// previousRelease is both the install= value and the condition for the previous release.
const previousRelease = "previous"

// previousImages is the prefix of the names of its images.
const previousImages = "previous/"

// previousDir is where tools/install/previous.sh puts the programs and the chart of the previous release.
func previousDir(root string) string { return filepath.Join(root, "bin", "previous") }

func installPrevious(o *lab.Options, root string) {
	dir := previousDir(root)
	o.Chart = filepath.Join(dir, "chart")
	o.Images = map[string]string{}
	for _, name := range []string{"controller", "speaker"} {
		o.Images[previousImages+name] = filepath.Join(dir, name)
		o.ChartValues = append(o.ChartValues, name+".image.repository="+previousImages+name)
	}
}

// wireSchema is the file that defines the messages between speakers, relative to the repository root.
const wireSchema = "internal/driver/gossip/wire.go"

// replicationType matches the line of wireSchema that numbers the message type which carries the claims.
var replicationType = regexp.MustCompile(`(?m)^(\ttypeReplication += )\d+$`)

func otherVersion(ctx context.Context, s *session, _ []string) (string, error) {
	program := filepath.Join(s.opts.Root, "bin", "other-version", "speaker")
	s.script.Setenv("other_speaker", program)
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", err
	}
	return "", buildOtherVersion(ctx, s.opts.Root, program)
}

// buildOtherVersion builds a speaker from this source tree that sends and expects its claims under another message
// type. It and a normal speaker ignore each other's claims.
func buildOtherVersion(ctx context.Context, root, program string) error {
	source := filepath.Join(root, wireSchema)
	text, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	if !replicationType.Match(text) {
		return fmt.Errorf("%s does not define typeReplication", source)
	}
	changed := program + ".source"
	overlay := program + ".json"
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {source: changed}})
	if err != nil {
		return err
	}
	if err := os.WriteFile(changed, replicationType.ReplaceAll(text, []byte("${1}99")), 0o600); err != nil {
		return err
	}
	if err := os.WriteFile(overlay, replace, 0o600); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-overlay="+overlay, "-o", program,
		"./cmd/speaker")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build another speaker: %w: %s", err, out)
	}
	return nil
}

// buildMetalLB takes some minutes the first time. No other scenario should wait for it, so make does not build it.
func buildMetalLB(ctx context.Context, s *session, args []string) (string, error) {
	s.timer.Stop()
	defer s.timer.Reset(scenarioTimeout)
	release, err := metallb.Build(ctx, s.opts.Root)
	if err != nil {
		return "", err
	}
	if mode := strings.Join(args, " "); mode == "frr" || mode == "frr-k8s" {
		if err := release.BuildImages(ctx, mode); err != nil {
			return "", err
		}
	} else if len(args) > 0 {
		return "", fmt.Errorf("want nothing, frr or frr-k8s, got %q", args)
	}
	s.script.Setenv("metallb", release.SourceDir)
	s.script.Setenv("metallb_bin", release.BinDir)
	return "", nil
}
