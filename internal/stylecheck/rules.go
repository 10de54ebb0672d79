// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns = 120
	tabWidth   = 4
	// maxOperators is how many && and || a line, or the condition of an if, for or case, may have.
	maxOperators = 2
)

// The problems that stylecheck reports.
const (
	longLine        = "line is longer than 120 columns"
	multipleAssign  = "several values are assigned in one statement: write one statement for each"
	sideEffect      = "state changes in the head of an if or switch: make that a statement of its own"
	mixedOperators  = "&& and || are mixed without parentheses"
	longCondition   = "condition has more than two operators: give it, or its parts, a name"
	crowdedOperator = "line has more than two && or ||: name the parts, or give each a line"
)

// finding is a problem in one line of a file.
type finding struct {
	line    int
	problem string
}

// checker collects the findings of one file.
type checker struct {
	files    *token.FileSet
	findings []finding
	// operators counts the && and || in each line.
	operators map[int]int
	// verbatim holds the lines inside raw string literals, which cannot be wrapped.
	verbatim map[int]bool
	// loopClauses holds the init and post statements of for loops, which have room for one statement only.
	loopClauses map[ast.Stmt]bool
}

// checkFile returns the findings in a Go file, sorted by line. A generated file has none. It fails on a syntax error.
func checkFile(path string, source []byte) ([]finding, error) {
	c := checker{
		files:       token.NewFileSet(),
		operators:   map[int]int{},
		verbatim:    map[int]bool{},
		loopClauses: map[ast.Stmt]bool{},
	}
	file, err := parser.ParseFile(c.files, path, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(file) {
		return nil, err
	}
	for node := range ast.Preorder(file) {
		c.checkNode(node)
	}
	for i, text := range strings.Split(string(source), "\n") {
		c.checkLine(i+1, text)
	}
	slices.SortStableFunc(c.findings, func(a, b finding) int { return cmp.Compare(a.line, b.line) })
	return slices.Compact(c.findings), nil
}

func (c *checker) checkNode(node ast.Node) {
	switch n := node.(type) {
	case *ast.IfStmt:
		c.checkHead(n.Init)
		c.checkCondition(n.Cond)
	case *ast.SwitchStmt:
		c.checkHead(n.Init)
	case *ast.ForStmt:
		c.loopClauses[n.Init] = true
		c.loopClauses[n.Post] = true
		c.checkCondition(n.Cond)
	case *ast.CaseClause:
		for _, condition := range n.List {
			c.checkCondition(condition)
		}
	case *ast.AssignStmt:
		if len(n.Rhs) > 1 && !c.loopClauses[n] && !isSwap(n) {
			c.report(n.Pos(), multipleAssign)
		}
	case *ast.BinaryExpr:
		c.checkOperator(n)
	case *ast.BasicLit:
		for line := c.line(n.Pos()) + 1; line <= c.line(n.End()); line++ {
			c.verbatim[line] = true
		}
	}
}

// checkHead checks the statement before the semicolon of an if or switch. It may declare variables, or assign the
// results of a call whose err or ok the condition then tests.
func (c *checker) checkHead(head ast.Stmt) {
	if head == nil {
		return
	}
	if assign, ok := head.(*ast.AssignStmt); ok {
		last := types.ExprString(assign.Lhs[len(assign.Lhs)-1])
		if assign.Tok == token.DEFINE || last == "err" || last == "ok" {
			return
		}
	}
	c.report(head.Pos(), sideEffect)
}

func (c *checker) checkCondition(condition ast.Expr) {
	if countOperators(condition) > maxOperators {
		c.report(condition.Pos(), longCondition)
	}
}

func (c *checker) checkOperator(e *ast.BinaryExpr) {
	if !isLogical(e) {
		return
	}
	c.operators[c.line(e.OpPos)]++
	for _, operand := range []ast.Expr{e.X, e.Y} {
		if inner, ok := operand.(*ast.BinaryExpr); ok && isLogical(inner) && inner.Op != e.Op {
			c.report(e.OpPos, mixedOperators)
		}
	}
}

func (c *checker) checkLine(line int, text string) {
	if c.operators[line] > maxOperators {
		c.findings = append(c.findings, finding{line: line, problem: crowdedOperator})
	}
	columns := utf8.RuneCountInString(text) + (tabWidth-1)*strings.Count(text, "\t")
	if columns > maxColumns && !c.verbatim[line] && !isDirective(text) {
		c.findings = append(c.findings, finding{line: line, problem: longLine})
	}
}

func (c *checker) report(pos token.Pos, problem string) {
	c.findings = append(c.findings, finding{line: c.line(pos), problem: problem})
}

func (c *checker) line(pos token.Pos) int { return c.files.Position(pos).Line }

// isDirective reports whether a line is a comment for a tool, which must be on one line.
func isDirective(text string) bool {
	text = strings.TrimSpace(text)
	return strings.HasPrefix(text, "// +") || strings.HasPrefix(text, "//go:")
}

// isSwap reports whether an assignment has the form a, b = b, a.
func isSwap(assign *ast.AssignStmt) bool {
	return len(assign.Rhs) == 2 &&
		types.ExprString(assign.Lhs[0]) == types.ExprString(assign.Rhs[1]) &&
		types.ExprString(assign.Lhs[1]) == types.ExprString(assign.Rhs[0])
}

func isLogical(e *ast.BinaryExpr) bool { return e.Op == token.LAND || e.Op == token.LOR }

// countOperators counts the && and || of a condition, without those in the arguments of calls.
func countOperators(condition ast.Expr) int {
	switch e := condition.(type) {
	case *ast.ParenExpr:
		return countOperators(e.X)
	case *ast.UnaryExpr:
		return countOperators(e.X)
	case *ast.BinaryExpr:
		if isLogical(e) {
			return 1 + countOperators(e.X) + countOperators(e.Y)
		}
	}
	return 0
}
