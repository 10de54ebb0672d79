# golangci-lint v2. A linter is here because it finds what a reader would miss; each exception says why.
version: "2"

run:
  timeout: 15m
  # Herald builds without tags.
  tests: true

linters:
  default: none
  enable:
    # bugs
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint # compare with errors.Is, wrap with %w
    - fatcontext
    - govet
    - ineffassign
    - makezero
    - nilerr
    - noctx # requests and processes take a context
    - reassign
    - staticcheck
    - unused
    - wastedassign
    # this project's conventions
    - depguard
    - forbidigo
    - gochecknoglobals
    - gochecknoinits
    - goheader
    - loggercheck
    - sloglint
    # readability
    - dupword
    - gocognit
    - lll
    - misspell
    - nakedret
    - nolintlint
    - predeclared
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    # tests
    - paralleltest
    - thelper
    - usetesting

  settings:
    depguard:
      rules:
        # Imports flow in one direction: see "Import rules" in docs/development/architecture.md.
        # A file must satisfy every rule that matches it. In lax mode, "allow" lists the exceptions to "deny".
        core:
          list-mode: strict
          files: ["${config-path}/internal/{core,latest,listener,sleep}/**", "!$test"]
          allow:
            - $gostd
            - github.com/heraldlb/herald/internal/core/
        api:
          list-mode: lax
          files: ["${config-path}/{api,charts}/**", "!$test"]
          deny:
            - {pkg: github.com/heraldlb/herald/, desc: "other projects import these packages"}
          allow:
            - github.com/heraldlb/herald/api
        drivers:
          list-mode: lax
          files: ["${config-path}/internal/{driver,telemetry}/**", "!$test"]
          deny:
            - {pkg: github.com/heraldlb/herald/, desc: "a driver wraps one technology; the speaker combines them"}
          allow:
            - github.com/heraldlb/herald/internal/core/
            - github.com/heraldlb/herald/internal/latest
            - github.com/heraldlb/herald/internal/listener
            - github.com/heraldlb/herald/internal/rtlink
            - github.com/heraldlb/herald/internal/sleep
        drivers-without-kubernetes:
          files: ["${config-path}/internal/driver/**"]
          deny:
            - {pkg: k8s.io/, desc: "drivers take the types of internal/core"}
            - {pkg: sigs.k8s.io/, desc: "drivers take the types of internal/core"}
        kubernetes-without-drivers:
          files:
            - "${config-path}/{controller,internal/ctl,internal/kube,internal/program}/**"
            - "!${config-path}/internal/ctl/cli/**"
          deny:
            - pkg: github.com/heraldlb/herald/internal/driver/
              desc: only the speaker and heraldctl's commands use the host's network
        controller:
          files: ["!${config-path}/{controller,cmd/controller}/**"]
          deny:
            - {pkg: github.com/heraldlb/herald/controller, desc: "move shared code to internal/"}
        speaker:
          files: ["!${config-path}/{speaker,cmd/speaker,internal/testing/announcedtest}/**"]
          deny:
            - {pkg: github.com/heraldlb/herald/speaker, desc: "move shared code to internal/"}
        heraldctl:
          files:
            - "!${config-path}/{cmd/heraldctl,internal/ctl,internal/docgen,internal/testing,e2etest}/**"
            - "!${config-path}/controller/diff*_test.go" # they compare heraldctl's prediction with the controller
          deny:
            - {pkg: github.com/heraldlb/herald/internal/ctl, desc: "the daemons must not link heraldctl's libraries"}
            - {pkg: k8s.io/cli-runtime, desc: "it would link Kustomize into the daemons"}
            - {pkg: k8s.io/apiextensions-apiserver/pkg/apiserver, desc: "it would link CEL into the daemons"}
        # The layers of internal/ctl (see its package comment). Go's ban on import cycles covers the View and cli.
        ctl-support:
          list-mode: lax
          files: ["${config-path}/internal/ctl/{balance,cluster,helm,input,poll,render}/**", "!$test"]
          allow:
            - github.com/heraldlb/herald/internal/ctl/input
          deny:
            - {pkg: github.com/heraldlb/herald/internal/ctl, desc: "supporting packages are below the View"}
        ctl-commands:
          list-mode: lax
          files: ["${config-path}/internal/ctl/{addresses,bgp,check,diff,drain,l2,manifest,vip}/**", "!$test"]
          allow:
            - github.com/heraldlb/herald/internal/ctl/balance
            - github.com/heraldlb/herald/internal/ctl/cluster
            - github.com/heraldlb/herald/internal/ctl/input
            - github.com/heraldlb/herald/internal/ctl/manifest
            - github.com/heraldlb/herald/internal/ctl/poll
            - github.com/heraldlb/herald/internal/ctl/render
          deny:
            - {pkg: github.com/heraldlb/herald/internal/ctl/, desc: "move shared facts to the View"}
        ctl-diagnoses:
          list-mode: lax
          files: ["${config-path}/internal/ctl/{explain,status}/**", "!$test"]
          allow:
            - github.com/heraldlb/herald/internal/ctl/bgp
            - github.com/heraldlb/herald/internal/ctl/cluster
            - github.com/heraldlb/herald/internal/ctl/poll
            - github.com/heraldlb/herald/internal/ctl/render
          deny:
            - {pkg: github.com/heraldlb/herald/internal/ctl/, desc: "move shared facts to the View"}
        ctl-composite-commands:
          list-mode: lax
          files: ["${config-path}/internal/ctl/{install,migrate,ui}/**", "!$test"]
          allow:
            - github.com/heraldlb/herald/internal/ctl/addresses
            - github.com/heraldlb/herald/internal/ctl/bgp
            - github.com/heraldlb/herald/internal/ctl/check
            - github.com/heraldlb/herald/internal/ctl/cluster
            - github.com/heraldlb/herald/internal/ctl/diff
            - github.com/heraldlb/herald/internal/ctl/explain
            - github.com/heraldlb/herald/internal/ctl/helm
            - github.com/heraldlb/herald/internal/ctl/input
            - github.com/heraldlb/herald/internal/ctl/manifest
            - github.com/heraldlb/herald/internal/ctl/poll
            - github.com/heraldlb/herald/internal/ctl/render
            - github.com/heraldlb/herald/internal/ctl/rollout
            - github.com/heraldlb/herald/internal/ctl/status
          deny:
            - {pkg: github.com/heraldlb/herald/internal/ctl/, desc: "connect these commands in cli"}
        flags:
          files: ["!${config-path}/{cmd,internal/ctl/cli,internal/docgen,internal/program,e2etest}/**"]
          deny:
            - {pkg: github.com/heraldlb/herald/cmd/, desc: "take options, not flags"}
            - {pkg: github.com/heraldlb/herald/internal/program, desc: "take options, not flags"}
            - {pkg: github.com/spf13/cobra, desc: "take options, not flags"}
        test-helpers:
          files: ["!${config-path}/{internal/testing,e2etest}/**", "!$test"]
          deny:
            - {pkg: github.com/heraldlb/herald/internal/testing/, desc: "it is only for tests"}
            - {pkg: github.com/vishvananda/netns, desc: "Herald stays in the network namespace that it starts in"}
        e2etest:
          list-mode: lax
          files: ["${config-path}/e2etest/**"]
          deny:
            - {pkg: github.com/heraldlb/herald/, desc: "end-to-end tests see only what a user sees"}
          allow:
            - github.com/heraldlb/herald/e2etest/

        # Pure packages compute their results from their arguments alone. forbidigo keeps them from using the clock.
        pure:
          list-mode: lax
          files: ["${config-path}/internal/{core,ctl/balance,kube/memory,kube/snapshot,kube/status}/**", "!$test"]
          deny:
            - {pkg: context, desc: "pure code does not block"}
            - {pkg: log, desc: "return a reason, and let the caller log it"}
            - {pkg: math/rand, desc: "pure code is deterministic"}
            - {pkg: sync, desc: "pure code runs in one goroutine"}
            - {pkg: unsafe, desc: "pure code is memory-safe"}
            - {pkg: io/fs, desc: "pure code does no I/O"}
            - {pkg: net, desc: "pure code does no I/O"}
            - {pkg: os, desc: "pure code does no I/O"}
            - {pkg: syscall, desc: "pure code does no I/O"}
            - {pkg: k8s.io/client-go, desc: "pure code does no I/O"}
            - {pkg: sigs.k8s.io/controller-runtime, desc: "pure code does no I/O"}
            - {pkg: github.com/heraldlb/herald/internal/kube$, desc: "pure code does no I/O"}
          allow:
            - net/netip

        # The alpha features stay separable: only the exempt files, which are part of them, import their packages.
        alpha:
          files:
            - "${config-path}/{cmd/speaker,speaker,internal}/**"
            - "!${config-path}/speaker/{alpha.go,datapath/*,dynamicpools/*}"
            - "!${config-path}/internal/{core/ruleset,ctl,testing}/**"
            - "!${config-path}/internal/driver/netlink/{conntrack,policy}.go"
            - "!${config-path}/internal/driver/nft/{connectionhandoff,egress,pathprobe,speaker,written}.go"
            - "!$test"
          deny:
            - {pkg: github.com/heraldlb/herald/internal/core/handoffchain, desc: "wire it in through speaker/alpha.go"}
            - {pkg: github.com/heraldlb/herald/internal/core/ruleset, desc: "wire it in through speaker/alpha.go"}
            - {pkg: github.com/heraldlb/herald/internal/driver/dhcp, desc: "wire it in through speaker/alpha.go"}
            - {pkg: github.com/heraldlb/herald/speaker/datapath, desc: "wire it in through speaker/alpha.go"}
            - {pkg: github.com/heraldlb/herald/speaker/dynamicpools, desc: "wire it in through speaker/alpha.go"}

        # Drivers hide their libraries, so that replacing one does not affect the rest of the code.
        driver-libraries:
          files: ["!${config-path}/{internal/driver,internal/rtlink,internal/testing,e2etest}/**"]
          deny:
            - {pkg: github.com/fxamacker/cbor, desc: "use internal/driver/gossip"}
            - {pkg: github.com/google/nftables, desc: "use internal/driver/nft"}
            - {pkg: github.com/hashicorp/memberlist, desc: "use internal/driver/gossip"}
            - {pkg: github.com/insomniacslk/dhcp, desc: "use internal/driver/dhcp"}
            - {pkg: github.com/mdlayher/, desc: "use internal/driver/arpndp"}
            - {pkg: github.com/osrg/gobgp, desc: "use internal/driver/bgp"}
            - {pkg: github.com/vishvananda/netlink, desc: "use internal/driver/netlink"}

        everywhere:
          deny:
            - {pkg: math/rand$, desc: "math/rand/v2"}
            - {pkg: io/ioutil, desc: "os and io"}
            - {pkg: golang.org/x/exp, desc: "slices and maps of the standard library"}
            - {pkg: github.com/pkg/errors, desc: "errors and fmt.Errorf with %w"}
            - {pkg: github.com/sirupsen/logrus, desc: "log/slog"}
            - {pkg: github.com/stretchr/testify, desc: "cmp.Diff, printed as (-want +got)"}
            - {pkg: log$, desc: "log/slog"}

    dupword: {ignore: [cgroup, cgroup2]} # lines of /proc/mounts

    errcheck:
      # Printing to a terminal that is gone is nobody's error.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln, (io.Closer).Close, (*os.File).Close, (net.Conn).Close]

    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: ^fmt\.Print.*$, msg: "log with slog, or write to the io.Writer you were given"}
        - {pattern: ^(os|syscall)\.Exit$, msg: "return the error; only main ends the program"}
        - {pattern: ^log\.(Fatal|Panic).*$, msg: "return the error; only main ends the program"}
        - {pattern: ^context\.(Background|TODO)$, msg: "take a context, so that a shutdown reaches it"}
        - pattern: ^netlink\.Link(List|ByIndex|ByName)$
          msg: it queries every SR-IOV function; use internal/rtlink
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: pure code takes the time as an argument

    gocognit: {min-complexity: 20}

    goheader: {template: "SPDX-License-Identifier: Apache-2.0"}

    govet:
      enable-all: true
      disable:
        - fieldalignment # the order of fields is for readers
        - shadow # err in an if statement is fine

    lll: {line-length: 120, tab-width: 4}

    loggercheck: {slog: true}

    misspell: {mode: restricted} # no locale: this project uses British English

    nolintlint: {require-explanation: true, require-specific: true}

    revive:
      rules:
        - name: exported
          arguments: [checkPrivateReceivers]
        - name: package-comments
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: increment-decrement
        - name: indent-error-flow
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: use-any
        - name: var-declaration

    sloglint: {no-mixed-args: true, static-msg: true, msg-style: lowercased}

    # Where t.Helper() stands, and whether it is needed, is for the author; the order of arguments is for all.
    thelper:
      test: {first: true, name: true, begin: false}
      benchmark: {first: true, name: true, begin: false}
      tb: {first: true, name: true, begin: false}
      fuzz: {first: true, name: true, begin: false}

    staticcheck:
      checks: [all, -ST1000, -ST1003, -QF*] # package comments: revive; names like ArpReply are allowed

  exclusions:
    generated: strict
    presets: [std-error-handling]
    rules:
      # Only the pure packages must not use the clock.
      - path-except: (^|/)internal/(core|ctl/balance|kube/memory|kube/snapshot|kube/status)/
        text: pure code takes the time as an argument
        linters: [forbidigo]
      # Main packages: they own the context, the exit code and standard output.
      - path: (^|/)cmd/
        linters: [forbidigo]
      - path: (^|/)e2etest/third_party/kube/
        linters: [forbidigo]
      - path: (^|/)internal/docgen/
        linters: [forbidigo]
      # Tests have no caller to take a context from before t.Context exists (TestMain), and may keep tables.
      - path: _test\.go$
        linters: [forbidigo, gochecknoglobals, noctx, unparam, usestdlibvars]
      # Markers of controller-gen cannot be wrapped. Neither can the manifests and recorded output in tests.
      - source: ^\s*//( \+|go:)
        linters: [lll]
      - path: _test\.go$
        linters: [lll]
      # The scheme of an API package is a package variable by the convention of all of Kubernetes.
      - path: (^|/)api/
        linters: [gochecknoglobals]
      # The closed list of reasons, made once and never changed.
      - path: (^|/)internal/core/reason/
        linters: [gochecknoglobals]
      # The lab starts and stops processes of its own; its clean-up outlives every caller.
      - path: (^|/)e2etest/
        linters: [noctx]
      # A lab at a time: scenarios are about time and share two cores.
      - path: (^|/)e2etest/.*_test\.go$
        linters: [paralleltest]

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
