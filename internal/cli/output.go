package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/sys/printable"
)

// output is the value of --output: human-readable text or JSON.
type output string

const asJSON output = "json"

var _ pflag.Value = (*output)(nil)

func (o *output) String() string { return string(*o) }

func (o *output) Type() string { return "string" }

func (o *output) Set(text string) error {
	if text != "" && output(text) != asJSON {
		return errors.New("must be json, or empty for text")
	}
	*o = output(text)
	return nil
}

func outputFlag(cmd *cobra.Command, to *output) {
	cmd.Flags().VarP(to, "output", "o", "output format: json")
}

func writeJSON(w io.Writer, value any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(value)
}

// printRow writes one row to a tabwriter. It escapes the cells, which may hold untrusted text from images or other
// nodes.
func printRow(table io.Writer, cells ...string) {
	escaped := make([]string, len(cells))
	for i, cell := range cells {
		escaped[i] = printable.Line(cell)
	}
	fmt.Fprintln(table, strings.Join(escaped, "\t"))
}
