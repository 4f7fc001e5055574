package kind

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/kind/translate"
)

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
	case "-":
		config = h.In
	default:
		file, err := os.Open(*r.config)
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
	o.Built, o.FreePort = builtVersion, freePort
	c, err = translate.Translate(parsed, o)
	for _, note := range c.Notes {
		h.log("Note: %s", note)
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

type creation struct {
	request
	kubeconfig *string
	retain     *bool
	verbosity  int32
}

func (h Host) newCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Create a cluster, and wait until all its nodes are Ready", Args: cobra.NoArgs}
	r := creation{request: requestFlags(cmd), kubeconfig: kubeconfigFlag(cmd), retain: cmd.Flags().Bool("retain", false, "keep a cluster that fails to start, for its logs")}
	cmd.Flags().Duration("wait", 0, "has no effect, because the command always waits")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r.verbosity, _ = cmd.Flags().GetInt32("verbosity") // the root declares it
		if err := h.create(cmd.Context(), r); err != nil {
			return fmt.Errorf("failed to create cluster: %w", err)
		}
		return nil
	}
	return cmd
}

func (h Host) create(ctx context.Context, r creation) error {
	began := time.Now()
	mode, reasons, err := h.chooseMode(ctx)
	if err != nil {
		return err
	}
	wanted, err := h.translate(r.request, mode)
	if err != nil {
		return err
	}
	if err := errors.Join(h.checkFree(ctx, wanted.Name), checkKubeconfig(*r.kubeconfig)); err != nil {
		return err
	}
	h.log("Creating cluster %q ...", wanted.Name)
	for _, line := range append(reasons, "Running proa "+modePhrases[mode]) {
		h.log(" • %s", line)
	}
	c := &cluster{host: h, mode: mode, Name: translate.ProaName(wanted.Name)}
	if err := c.up(ctx, wanted, r.verbosity > 0); err != nil {
		if !*r.retain {
			_ = c.purge(context.WithoutCancel(ctx)) // usually fails for the same reason, if at all
		}
		return err
	}
	h.log(" • Ready after %.1fs", time.Since(began).Seconds())
	if err := h.exportKubeconfig(ctx, wanted.Name, *r.kubeconfig, false); err != nil {
		return err
	}
	example := "kubectl cluster-info --context " + translate.Prefix + wanted.Name
	if *r.kubeconfig != "" {
		example += " --kubeconfig " + quote(*r.kubeconfig)
	}
	h.log("You can now use your cluster with:\n\n%s", example)
	return nil
}

func (h Host) checkFree(ctx context.Context, name string) error {
	switch _, err := h.find(ctx, name); {
	case err == nil:
		return fmt.Errorf("node(s) already exist for a cluster with the name %q", name)
	case errors.Is(err, errForeign):
		return fmt.Errorf("%w %s: choose another name", errForeign, translate.ProaName(name))
	case !errors.Is(err, errUnknown):
		return err
	}
	return nil
}

func (c *cluster) up(ctx context.Context, wanted translate.Cluster, verbose bool) error {
	text, err := wanted.YAML()
	if err != nil {
		return err
	}
	file, err := writeTemp(text) // a rootless cluster cannot read standard input
	if err != nil {
		return err
	}
	defer os.Remove(file)
	args := append([]string{"up", "-f", file, "--kubeconfig", "-"}, strings.Fields(os.Getenv(argsEnv))...)
	if c.mode == Docker {
		args = append(args, "--driver", "docker")
	}
	var progress strings.Builder
	cmd := c.command(ctx, args...)
	if cmd.Stderr = &progress; verbose {
		cmd.Stderr = c.host.Err
	}
	if _, err := output(cmd); err != nil { // the user has never seen that file
		return errors.New(regexp.MustCompile(regexp.QuoteMeta(file)+`: (line \d+: )?`).ReplaceAllString(err.Error(), ""))
	}
	for line := range strings.Lines(progress.String()) {
		if strings.HasPrefix(line, "Warning:") {
			c.host.log(" • %s", strings.TrimSpace(line))
		}
	}
	return nil
}

// writeTemp writes a private file, which the caller must remove.
func writeTemp(text []byte) (path string, err error) {
	file, err := os.CreateTemp("", "proa-kind-*.yaml")
	if err != nil {
		return "", err
	}
	_, err = file.Write(text)
	if err = errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}
