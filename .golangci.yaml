# golangci-lint v2. A linter is here because it finds what a reader would miss; each exception says why.
# What no linter can say (who may import whom, by directory) is in internal/arch_test.go, which runs with the tests.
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
        # One importer each: there is one place to change when the library is replaced, and one to guard against it.
        gobgp:
          files: ["!**/internal/driver/bgp/**", "!**/e2etest/**"]
          deny:
            - {pkg: github.com/osrg/gobgp, desc: "only internal/driver/bgp: a peer can crash it, it is kept on a leash there"}
        memberlist:
          files: ["!**/internal/driver/gossip/**", "!**/e2etest/**"]
          deny:
            - {pkg: github.com/hashicorp/memberlist, desc: "only internal/driver/gossip: its timers decide how fast a dead node is noticed"}
        netlink:
          files: ["!**/internal/driver/netlink/**", "!**/internal/driver/bgp/**", "!**/internal/testing/netns/**", "!**/e2etest/**"]
          deny:
            - {pkg: github.com/vishvananda/netlink, desc: "only internal/driver/netlink, and bgp for TCP connections: the rest sees interfaces as values"}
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
        - {pattern: ^os\.Exit$, msg: "return the error; only main ends the program"}
        - {pattern: ^log\.(Fatal|Panic).*$, msg: "return the error; only main ends the program"}
        - {pattern: ^context\.(Background|TODO)$, msg: "take a context, so that a shutdown reaches it"}


    gocognit: {min-complexity: 20}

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
