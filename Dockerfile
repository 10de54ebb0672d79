# Builds the speaker image by default, or the controller image with --target controller.
# Releases are built with ko instead. See docs/development/releasing.md.

FROM docker.io/library/golang:1.27 AS build
ENV CGO_ENABLED=0
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Licenses, root certificates and /etc/passwd, as in the released images.
RUN go run -C tools/release . --source /src --out /rootfs rootfs
ARG VERSION=dev
RUN go build -trimpath -ldflags "-s -w -X main.version=$VERSION" -o /out/ ./cmd/controller ./cmd/speaker

FROM scratch AS base
LABEL org.opencontainers.image.source=https://github.com/heraldlb/herald \
      org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /rootfs/ /
USER 65532:65532

FROM base AS controller
COPY --from=build /out/controller /usr/local/bin/
ENTRYPOINT ["/usr/local/bin/controller"]

FROM base AS speaker
COPY --from=build /out/speaker /usr/local/bin/
ENTRYPOINT ["/usr/local/bin/speaker"]
