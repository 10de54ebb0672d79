// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"io"
	"slices"
)

// Step is one step of a migration.
type Step struct {
	Title string
	// number is the position among all steps, so it stays the same when a run resumes or rolls back.
	number int
	// done is true if the state of the cluster shows that the step is complete.
	done bool
	// needsUndo is true if a rollback must undo the step even if it is not done, as after an interruption halfway.
	needsUndo bool
	do, undo  []action
	// rehearse lists the actions of do that the preflight checks send as server-side dry runs.
	rehearse []action
}

// action is an idempotent part of a step.
type action struct {
	// description is in the imperative, and names the object. Plans, progress and errors all show it.
	description string
	run         func(ctx context.Context, c Cluster) error
}

// remaining returns the steps that are not done yet.
func remaining(steps []Step) []Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return s.done || len(s.do) == 0 })
}

// rollback returns the steps that undo whatever is done or marked needsUndo.
func rollback(steps []Step) []Step {
	var out []Step
	for _, s := range slices.Backward(steps) {
		if (s.done || s.needsUndo) && len(s.undo) > 0 {
			out = append(out, Step{Title: "Undo: " + s.Title, number: s.number, do: s.undo})
		}
	}
	return out
}

// Describe prints what Run would do.
func Describe(out io.Writer, steps []Step) {
	for _, step := range steps {
		fmt.Fprintf(out, "\n%d. %s.\n", step.number, step.Title)
		for _, a := range step.do {
			fmt.Fprintln(out, "   -", a.description)
		}
	}
}

// Run performs the steps and prints its progress. It stops at the first error.
func (c Cluster) Run(ctx context.Context, out io.Writer, steps []Step) error {
	c.out = out
	for _, step := range steps {
		fmt.Fprintf(out, "\n%d. %s.\n", step.number, step.Title)
		for _, a := range step.do {
			fmt.Fprintln(out, "   -", a.description)
			if err := a.run(ctx, c); err != nil {
				return fmt.Errorf("step %d failed: %s: %w", step.number, a.description, err)
			}
		}
	}
	return nil
}
