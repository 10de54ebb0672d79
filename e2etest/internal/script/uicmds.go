// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/heraldlb/herald/e2etest/internal/browser"
)

func uiCommands() map[string]command {
	return map[string]command{
		"browse": {
			usage: "",
			help:  "Open heraldctl ui in Chromium.",
			run:   browse,
		},
		"page": {
			usage: "[FILE.png]",
			help: "Print the text of the page that browse has opened, and take a screenshot. With HERALD_SHOTS, " +
				"it goes into that directory.",
			run: page,
		},
	}
}

// browse runs heraldctl ui and Chromium on the control plane host until the scenario ends.
func browse(_ context.Context, s *session, _ []string) (string, error) {
	if s.page != nil {
		return "", errors.New("a page is already open")
	}
	ui, err := s.lab.Command(s.ctx, "cp", filepath.Join(s.opts.Root, "bin", "heraldctl"), "ui")
	if err != nil {
		return "", err
	}
	chromium, err := s.lab.Command(s.ctx, "cp", browser.Args(s.script.MkAbs("chromium"))...)
	if err != nil {
		return "", err
	}
	s.page, err = browser.OpenUI(chromium, ui)
	return "", err
}

func page(_ context.Context, s *session, args []string) (string, error) {
	if s.page == nil {
		return "", errors.New("no page is open: see browse")
	}
	text, err := s.page.Eval("document.body.innerText")
	dir := os.Getenv("HERALD_SHOTS")
	if err != nil || len(args) == 0 || dir == "" {
		return text + "\n", err
	}
	png, err := s.page.Screenshot()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, args[0]), png, 0o600)
	}
	return text + "\n", err
}
