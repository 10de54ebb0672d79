// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"errors"
	"io"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/printers"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/internal/ctl/render"
)

const outputFormats = "table, wide, json, yaml, jsonpath=TEMPLATE or go-template=TEMPLATE"

// addOutputFlag adds -o to a command that prints a report.
func addOutputFlag(cmd *cobra.Command, format *render.Format) {
	cmd.Flags().VarP(&outputFlag{text: "table", format: format}, "output", "o", outputFormats)
	names := []string{"table", "wide", "json", "yaml"}
	completeFlag(cmd, "output", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp))
}

// addTableFlags adds -o and --no-headers to a command that prints a table.
func addTableFlags(cmd *cobra.Command, format *render.Format) {
	addOutputFlag(cmd, format)
	cmd.Flags().BoolVar(&format.NoHeaders, "no-headers", false, "print only the table's rows")
}

// outputFlag is the pflag.Value of -o.
type outputFlag struct {
	text   string
	format *render.Format
}

// Set implements pflag.Value.
func (o *outputFlag) Set(text string) error {
	o.text = text
	o.format.Wide = text == "wide"
	o.format.JSON = text == "json"
	switch text {
	case "table", "wide":
		o.format.Encode = nil
	case "json":
		o.format.Encode = encodeJSON
	case "yaml":
		o.format.Encode = encodeYAML
	default:
		printer, err := genericclioptions.NewKubeTemplatePrintFlags().ToPrinter(text)
		if genericclioptions.IsNoCompatiblePrinterError(err) {
			return errors.New("use " + outputFormats)
		}
		if err != nil {
			return err
		}
		o.format.Encode = func(w io.Writer, data any) error { return printTemplate(w, printer, data) }
	}
	return nil
}

func (o *outputFlag) String() string { return o.text }

// Type implements pflag.Value.
func (*outputFlag) Type() string { return "string" }

func encodeJSON(w io.Writer, data any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(data)
}

func encodeYAML(w io.Writer, data any) error {
	text, err := yaml.Marshal(data)
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}

// printTemplate applies one of kubectl's template printers to the document that -o json would print.
func printTemplate(w io.Writer, printer printers.ResourcePrinter, data any) error {
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	var document unstructured.Unstructured
	// Unlike encoding/json, utiljson keeps integers, so that filters such as ?(@.prefixes>0) work.
	if err := utiljson.Unmarshal(text, &document.Object); err != nil {
		return err
	}
	return printer.PrintObj(&document, w)
}
