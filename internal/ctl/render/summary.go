// SPDX-License-Identifier: Apache-2.0

package render

// maxPerTopic is how many lines the findings on one topic may take.
const maxPerTopic = 10

// SummaryHint follows output in which findings share a line.
const SummaryHint = "\nSimilar lines are summarized. To list all of them, use -o wide or -o json.\n"

// Summary is a line of output that stands for one or more findings on the same topic.
type Summary[T any] struct {
	Findings []T
	// Text is that of all the findings, or says that they differ.
	Text string
}

// Summarize returns the lines for a list of findings, in the order of their first findings. Each finding has its own
// line, unless its topic has more than maxPerTopic and the format is not Wide. In that case, findings with the same
// text share a line, and one more line takes those that still do not fit.
func Summarize[T any, K comparable](findings []T, format Format, describe func(T) (topic K, text string)) []Summary[T] {
	counts := map[K]int{}
	for _, f := range findings {
		topic, _ := describe(f)
		counts[topic]++
	}
	var lines []Summary[T]
	lineOf := map[K]map[string]int{} // by topic and text
	for _, f := range findings {
		topic, text := describe(f)
		if format.Wide || counts[topic] <= maxPerTopic {
			lines = append(lines, Summary[T]{Findings: []T{f}, Text: text})
			continue
		}
		if lineOf[topic] == nil {
			lineOf[topic] = map[string]int{}
		}
		byText := lineOf[topic]
		if _, listed := byText[text]; !listed && len(byText) >= maxPerTopic {
			text = "(details not shown)"
		}
		if _, listed := byText[text]; !listed {
			byText[text] = len(lines)
			lines = append(lines, Summary[T]{Text: text})
		}
		line := &lines[byText[text]]
		line.Findings = append(line.Findings, f)
	}
	return lines
}
