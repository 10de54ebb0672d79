// SPDX-License-Identifier: Apache-2.0

// Package program holds the command-line code that Herald's binaries share: signals, exit codes, logging and flags.
package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/heraldlb/herald/internal/kube/servers"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Exit is an error that only sets the exit code: the command has already printed what is wrong.
type Exit int

// Error implements error.
func (e Exit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Run executes a command, cancels its context at SIGTERM or Ctrl-C, and returns the exit code of the process.
func Run(ctx context.Context, cmd *cobra.Command) (code int) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	return Execute(ctx, cmd)
}

// Execute runs a command, prints its error, and returns the exit code.
func Execute(ctx context.Context, cmd *cobra.Command) (code int) {
	cmd.SilenceUsage = true
	cmd.SilenceErrors = true
	if err := cmd.ExecuteContext(ctx); err != nil {
		if exit, ok := errors.AsType[Exit](err); ok {
			return int(exit)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %v\n", cmd.Name(), err)
		return 1
	}
	return 0
}

// Daemon sets up cmd as an in-cluster component: it calls run with a logger and the configuration of the API client.
// The caller sets Use, Short, Long and Version, and adds further flags.
func Daemon(cmd *cobra.Command, run func(context.Context, *rest.Config, *slog.Logger) error) *cobra.Command {
	var kubeconfig string
	Logging(cmd, func(ctx context.Context, log *slog.Logger) error {
		cfg, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
		if err != nil {
			return fmt.Errorf("find the API server: %w (outside a Pod, use --kubeconfig)", err)
		}
		return run(ctx, cfg, log)
	})
	cmd.CompletionOptions.DisableDefaultCmd = true
	cmd.AddCommand(Version(cmd.Version))
	cmd.Flags().StringVar(&kubeconfig, "kubeconfig", os.Getenv("KUBECONFIG"),
		"path to a kubeconfig file, for running outside a Pod [KUBECONFIG]")
	return cmd
}

// Logging sets up cmd as a long-running command without arguments that has the --log-level flag, and calls run with the
// logger.
func Logging(cmd *cobra.Command, run func(context.Context, *slog.Logger) error) *cobra.Command {
	logLevel := cmd.Flags().String("log-level", "info", "log level: all, debug, info, warn, error or none")
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		level, err := telemetry.ParseLevel(*logLevel)
		if err != nil {
			return fmt.Errorf("--log-level: %w", err)
		}
		log := telemetry.NewLogger(cmd.OutOrStdout(), level)
		setLibraryLoggers(cmd.OutOrStdout(), level)
		relaxTimers()
		log.Info("starting", telemetry.KeyVersion, cmd.Root().Version)
		return run(cmd.Context(), log)
	}
	return cmd
}

// setLibraryLoggers sets the global loggers of the Kubernetes libraries. The debug output of client-go would drown
// Herald's. controller-runtime logs only errors: at the level info, it has a line for each readiness probe that fails.
func setLibraryLoggers(w io.Writer, level slog.Level) {
	clientLog := telemetry.NewLogger(w, max(level, slog.LevelInfo))
	klog.SetSlogLogger(clientLog.With(telemetry.KeyComponent, "client-go"))

	runtimeLog := telemetry.NewLogger(w, max(level, slog.LevelError)).With(telemetry.KeyComponent, "controller-runtime")
	ctrllog.SetLogger(logr.FromSlogHandler(runtimeLog.Handler()))
}

// Version is the subcommand that prints the version.
func Version(version string) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), version)
			return err
		},
	}
}

// ServeFlags adds the flags that select the Services to serve, and the ports for metrics, health and profiles.
func ServeFlags(cmd *cobra.Command, which *snapshot.Options, o *servers.Ports) {
	f := cmd.Flags()
	f.StringVar(&which.Namespace, "namespace", os.Getenv("METALLB_NAMESPACE"),
		"Herald's namespace [METALLB_NAMESPACE]")
	f.StringVar(&which.LBClass, "lb-class", "",
		"serve only Services with this loadBalancerClass (default: Services without a class)")
	f.Uint16Var(&o.Metrics, "port", 9120,
		"port for /metrics and /debug/plan; 0 disables")
	f.BoolVar(&o.Secure, "metrics-secure", true,
		"require HTTPS and Kubernetes authorization on --port, except from localhost")
	f.StringVar(&o.CertPath, "metrics-cert-path", "",
		"directory with tls.crt and tls.key for --metrics-secure (default: self-signed)")
	f.Uint16Var(&o.Health, "health-probe-port", 17472,
		"port for /healthz and /readyz; 0 disables")
	f.StringVar(&o.Profiles, "pprof-bind-address", "",
		"address on which to serve pprof profiles, such as 127.0.0.1:6060 (default: off)")
}
