// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var releaseURL = regexp.MustCompile(`https://github.com/\S+/releases/download/[^/]+`)

// TestDocumentedDownload runs each page's download commands against the files that a release writes. They must unpack
// heraldctl, unless the archive was replaced.
func TestDocumentedDownload(t *testing.T) {
	t.Parallel()
	for uname, archive := range map[string]string{
		"Linux x86_64":  "heraldctl-linux-amd64.tar.gz",
		"Linux aarch64": "heraldctl-linux-arm64.tar.gz",
		"Darwin x86_64": "heraldctl-darwin-amd64.tar.gz",
		"Darwin arm64":  "heraldctl-darwin-arm64.tar.gz",
	} {
		t.Run(uname, func(t *testing.T) {
			t.Parallel()
			testDownload(t, uname, archive)
		})
	}
}

func testDownload(t *testing.T, uname, archive string) {
	t.Helper()
	genuine := serveRelease(t, archive, nil)
	tampered := serveRelease(t, archive, archiveWith(t, "tampered"))
	// Each match is the line that names the archive, and the two after it.
	found, err := options{source: "../.."}.output(t.Context(), nil,
		"git", "grep", "-h", "-A2", "^archive=heraldctl-", "--", "*.md")
	must(t, err)
	for commands := range strings.SplitSeq(found, "\n--\n") {
		if !strings.Contains(commands, "uname") && !strings.Contains(commands, archive) {
			continue // this page names one platform
		}
		commands = "uname() { echo " + uname + "; }\n" + commands
		if out, unpacked := download(t, commands, genuine); !unpacked {
			t.Errorf("these commands do not unpack heraldctl:\n%s\n%s", commands, out)
		}
		if out, unpacked := download(t, commands, tampered); unpacked {
			t.Errorf("these commands unpack an archive with the wrong checksum:\n%s\n%s", commands, out)
		}
	}
}

// archiveWith returns an archive whose heraldctl contains the text.
func archiveWith(t *testing.T, text string) []byte {
	t.Helper()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "heraldctl"), []byte(text), 0o600))
	archive, err := exec.CommandContext(t.Context(), "tar", "-C", dir, "-cz", "heraldctl").Output()
	must(t, err)
	return archive
}

// serveRelease returns the URL of a release. A replacement overwrites the archive after the checksums were written.
func serveRelease(t *testing.T, archive string, replacement []byte) string {
	t.Helper()
	dir := t.TempDir()
	files := map[string][]byte{archive: archiveWith(t, "genuine"), "herald.yaml": nil, "checksums.txt": nil}
	for name, data := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	must(t, completeChecksums(dir))
	if replacement != nil {
		must(t, os.WriteFile(filepath.Join(dir, archive), replacement, 0o600))
	}
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}

func download(t *testing.T, commands, url string) (output []byte, unpacked bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-c", releaseURL.ReplaceAllString(commands, url))
	cmd.Dir = t.TempDir()
	output, _ = cmd.CombinedOutput() // a user's shell also continues after an error
	_, err := os.Stat(filepath.Join(cmd.Dir, "heraldctl"))
	return bytes.TrimSpace(output), err == nil
}
