// SPDX-License-Identifier: Apache-2.0

//go:build linux

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
)

// panel is a Grafana panel. A panel of type stat is called a tile. Only its first query is used.
type panel struct {
	Type, Title string
	Targets     []struct{ Expr, LegendFormat string }
	FieldConfig struct{ Defaults display }
}

// display defines how a panel presents values.
type display struct {
	NoValue    string
	Thresholds struct {
		Steps []struct {
			Color string
			Value *float64 // nil for the base step
		}
	}
}

// color returns the colour of the highest threshold that a value reaches.
func (d display) color(value float64) string {
	var color string
	for _, step := range d.Thresholds.Steps {
		if step.Value == nil || value >= *step.Value {
			color = step.Color
		}
	}
	return color
}

type sample struct {
	Metric labels.Set
	Value  [2]json.Number // the time and the value
}

// text returns the sample's legend entry, or all of its labels if there is no legend format.
func (s sample) text(format string) string {
	if format == "" {
		return s.Metric.String()
	}
	for name, value := range s.Metric {
		format = strings.ReplaceAll(format, "{{"+name+"}}", value)
	}
	return format
}

func (p *Prometheus) query(ctx context.Context, expr string) ([]sample, error) {
	var data struct{ Result []sample }
	err := p.get(ctx, "query?query="+url.QueryEscape(expr), &data)
	return data.Result, err
}

// RedTiles returns the sorted titles of the red tiles.
func (p *Prometheus) RedTiles(ctx context.Context) ([]string, error) {
	var titles []string
	for _, tile := range p.panels {
		if tile.Type != "stat" {
			continue
		}
		red, err := p.isRed(ctx, tile)
		if err != nil {
			return nil, fmt.Errorf("tile %q: %w", tile.Title, err)
		}
		if red {
			titles = append(titles, tile.Title)
		}
	}
	slices.Sort(titles)
	return titles, nil
}

func (p *Prometheus) isRed(ctx context.Context, tile panel) (bool, error) {
	samples, err := p.query(ctx, tile.Targets[0].Expr)
	if err != nil {
		return false, err
	}
	if len(samples) == 0 {
		return true, nil // every tile maps missing data to red
	}
	value, err := samples[0].Value[1].Float64()
	return tile.FieldConfig.Defaults.color(value) == "red", err
}

// Panel returns a panel's sorted rows or legend entries, or its placeholder text if it is empty.
func (p *Prometheus) Panel(ctx context.Context, panelType, title string) ([]string, error) {
	i := slices.IndexFunc(p.panels, func(x panel) bool { return x.Type == panelType && x.Title == title })
	if i < 0 {
		return nil, fmt.Errorf("the dashboard has no %s named %q", panelType, title)
	}
	target := p.panels[i].Targets[0]
	samples, err := p.query(ctx, target.Expr)
	if err != nil {
		return nil, err
	}
	if len(samples) == 0 {
		return []string{p.panels[i].FieldConfig.Defaults.NoValue}, nil
	}
	var lines []string
	for _, s := range samples {
		lines = append(lines, s.text(target.LegendFormat))
	}
	slices.Sort(lines)
	return lines, nil
}
