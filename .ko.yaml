# ko builds the controller and speaker images. Run it with "make images", which adds the base image, tag and labels.
# See docs/development/releasing.md.
defaultEnv:
  - CGO_ENABLED=0
  # Keep the host's settings and untracked files from changing the binaries.
  - GOFLAGS=-buildvcs=false
  - GOWORK=off
  - GOAMD64=v1
  - GOARM64=v8.0
defaultLdflags:
  - -s -w -X main.version={{ .Env.VERSION }}
