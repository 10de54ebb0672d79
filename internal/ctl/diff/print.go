// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"fmt"
	"io"
	"path"

	"github.com/heraldlb/herald/internal/ctl/render"
)

// maxRows is how many Services the table shows without -o wide.
const maxRows = 50

// Print writes the report.
func (r *Report) Print(w io.Writer, format render.Format) error {
	if format.Encode != nil {
		return format.Encode(w, r)
	}
	if len(r.Objects) > 0 {
		if err := objectTable().Print(w, format, r.Objects, nil); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	if len(r.Sessions) > 0 {
		if err := sessionTable().Print(w, format, r.Sessions, nil); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	if len(r.Services) == 0 && (len(r.Unchecked) > 0 || r.HasErrors()) {
		return nil
	}
	if len(r.Services) == 0 {
		_, err := fmt.Fprintln(w, "No Service would get, lose or change an IP, or be announced from other nodes.")
		return err
	}
	shown := r.Services
	if !format.Wide {
		shown = shown[:min(len(shown), maxRows)]
	}
	if err := serviceTable().Print(w, format, shown, nil); err != nil {
		return err
	}
	if hidden := len(r.Services) - len(shown); hidden > 0 {
		fmt.Fprintf(w, "... and %d more. To list all, use -o wide.\n", hidden)
	}
	return nil
}

func objectTable() render.Table[ObjectProblem] {
	return render.Table[ObjectProblem]{
		Titles: []string{"KIND", "NAME", "RESULT", "MESSAGE"},
		Cells: func(p *ObjectProblem, _ int) []string {
			return []string{p.Kind, path.Join(p.Namespace, p.Name), string(p.Result), p.Message}
		},
	}
}

func sessionTable() render.Table[SessionChange] {
	return render.Table[SessionChange]{
		Titles: []string{"BGPPEER", "SESSION", "NODES", "MESSAGE"},
		Cells: func(c *SessionChange, limit int) []string {
			return []string{c.Peer, string(c.Event), render.Abbreviate(c.Nodes, limit), c.Message}
		},
	}
}

func serviceTable() render.Table[ServiceChange] {
	return render.Table[ServiceChange]{
		Titles: []string{"SERVICE", "CHANGE", "BEFORE", "AFTER", "MESSAGE"},
		Cells: func(c *ServiceChange, limit int) []string {
			before, after := render.Abbreviate(c.Before, limit), render.Abbreviate(c.After, limit)
			return []string{c.Namespace + "/" + c.Name, string(c.Change), before, after, c.Message}
		},
	}
}
