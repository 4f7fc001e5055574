package kind

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"

	"github.com/spf13/cobra"
	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/kind/translate"
	"github.com/proa-project/proa/internal/sys/trust"
)

// nodeNames is the setting with which pods reach the API server at NAME-control-plane:6443.
const nodeNames = "resolve-node-names"

// request holds the flags that describe a new cluster.
type request struct{ name, config, image *string }

func requestFlags(cmd *cobra.Command) request {
	return request{
		name:   nameFlag(cmd, ""),
		config: cmd.Flags().String("config", "", "kind configuration file, or - for standard input"),
		image:  cmd.Flags().String("image", "", "node image, whose tag selects the Kubernetes minor version"),
	}
}

func (h Host) translate(r request, mode Mode) (translate.Cluster, error) {
	var config io.Reader
	switch *r.config {
	case "":
	case stream:
		config = h.In
	default:
		file, err := trust.Open(*r.config)
		if err != nil {
			return translate.Cluster{}, fmt.Errorf("error reading file: %w", err)
		}
		defer file.Close()
		config = file
	}
	return h.translateFrom(config, translate.Options{Name: *r.name, Image: *r.image, InContainer: mode == Docker})
}

// translateFrom translates a configuration, or the default one if config is nil, and prints the notes.
func (h Host) translateFrom(config io.Reader, o translate.Options) (c translate.Cluster, err error) {
	var parsed v1alpha4.Cluster
	if config != nil {
		if parsed, err = translate.Read(config); err != nil {
			return c, err
		}
	}
	if o.Dir, err = os.Getwd(); err != nil {
		return c, err
	}
	o.Built, o.FreePort, o.MinVersion = builtVersion, freePort, os.Getenv(translate.MinVersionEnv)
	o.NoRoutes = runtime.GOOS != "linux"
	c, err = translate.Translate(parsed, o)
	for _, note := range c.Notes {
		h.log("Note: %s", note)
	}
	if err == nil {
		c.Settings[nodeNames] = true // in place of kind's Docker network
	}
	return c, err
}

// ReadSettings is like settings.Read, but also accepts kind's configuration file, about which it writes remarks to notes.
func ReadSettings(path string, r io.Reader, inContainer bool, notes io.Writer) (*settings.File, error) {
	buffered := bufio.NewReaderSize(r, translate.MaxFileBytes)
	if start, err := buffered.Peek(translate.MaxFileBytes); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %w", path, err)
	} else if !translate.IsConfig(start) {
		return settings.Read(path, buffered)
	}
	c, err := Host{Err: notes}.translateFrom(buffered, translate.Options{InContainer: inContainer})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	text, err := c.YAML()
	if err != nil {
		return nil, err
	}
	return settings.Read(path+", as `proa kind convert` prints it", bytes.NewReader(text))
}

func freePort() (uint16, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	return uint16(listener.Addr().(*net.TCPAddr).Port), listener.Close()
}

func (h Host) newConvert() *cobra.Command {
	cmd := &cobra.Command{Use: "convert", Short: "Print the proa.yaml that `create cluster` would use", Args: cobra.NoArgs}
	r := requestFlags(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err := h.translate(r, h.Modes[0])
		if err != nil {
			return err
		}
		text, err := c.YAML()
		if err == nil {
			_, err = h.Out.Write(text)
		}
		return err
	}
	return cmd
}
