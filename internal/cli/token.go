package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	bootstraputil "k8s.io/cluster-bootstrap/token/util"
	"k8s.io/cluster-bootstrap/util/tokens"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/pki"
)

func newToken(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Let other machines join the cluster"}
	cmd.AddCommand(newTokenCreate(findCluster))
	return cmd
}

func newTokenCreate(findCluster clusterFinder) *cobra.Command {
	var ttl time.Duration
	var server, at string
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Make a token, and print the command by which another machine joins",
		Long: `Make a token, and print the command by which another machine joins the cluster.
Anybody who has the token can add nodes until it expires. To revoke it:

  kubectl -n kube-system delete secret bootstrap-token-ID

With --server the machine becomes a server too, and anybody who has the token can get
the cluster's keys.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) == 1 && server == asServer {
				return nil
			}
			return fmt.Errorf("unexpected argument %q", args[0])
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			forServer := server == asServer && len(args) == 0
			switch {
			case len(args) == 1: // --server URL
				server = args[0]
			case forServer, server == "":
				server = at
			}
			l, err := findCluster()
			if err != nil {
				return err
			}
			if err := useKubeconfig(l); err != nil {
				return err
			}
			config, err := clientcmd.BuildConfigFromFlags("", l.Kubeconfig())
			if err != nil {
				return fmt.Errorf("read kubeconfig: %w", err)
			}
			if server == "" {
				if server, err = externalURL(config.Host); err != nil {
					return err
				}
			}
			var settings []byte
			if forServer {
				if settings, err = control.Dial(l.Control()).ServerSettings(cmd.Context()); err != nil {
					return err
				}
			}
			return createToken(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), config, server, ttl, settings)
		},
	}
	cmd.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "how long the token is valid")
	cmd.Flags().StringVar(&at, "url", "", "URL of the API server, as the other machine reaches it (default: by this machine's address)")
	cmd.Flags().StringVar(&server, "server", "", "make the other machine a server too; with a value, the same as --url")
	cmd.Flags().Lookup("server").NoOptDefVal = asServer
	return cmd
}

// asServer is the value of --server without one. No URL has spaces.
const asServer = "another server"

// createToken makes a node's token, or a server's if there are settings for one.
func createToken(ctx context.Context, out, say io.Writer, config *rest.Config, server string, ttl time.Duration, settings []byte) error {
	if ttl <= 0 {
		return fmt.Errorf("--ttl %v: want a duration above zero, like 24h", ttl)
	}
	ca, err := pki.ParsePEM(config.CAData)
	if err != nil {
		return fmt.Errorf("authority of the kubeconfig: %w", err)
	}
	token, err := bootstraputil.GenerateBootstrapToken()
	if err != nil {
		return fmt.Errorf("make a token: %w", err)
	}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	secret, err := tokenSecret(token, time.Now().Add(ttl))
	if err != nil {
		return err
	}
	if secret, err = api.CoreV1().Secrets(secret.Namespace).Create(ctx, secret, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("keep the token: %w", err)
	}
	if settings != nil {
		if token, err = join.OfferSettings(ctx, api, secret, token, settings); err != nil {
			return err
		}
	}
	fmt.Fprintf(say, "On the other machine, as root, within %s:\n\n", shortDuration(ttl))
	fmt.Fprintf(out, "proa join --server %s --token %s --ca-hash %s\n", server, token, pki.CertHash(ca))
	return nil
}

// shortDuration formats whole hours as 24h instead of 24h0m0s.
func shortDuration(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.Round(time.Second).String()
}

func tokenSecret(token string, end time.Time) (*v1.Secret, error) {
	id, secret, err := tokens.ParseToken(token)
	if err != nil {
		return nil, err
	}
	return &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: bootstraputil.BootstrapTokenSecretName(id)},
		Type:       bootstrapapi.SecretTypeBootstrapToken,
		StringData: map[string]string{
			bootstrapapi.BootstrapTokenIDKey: id, bootstrapapi.BootstrapTokenSecretKey: secret,
			bootstrapapi.BootstrapTokenExpirationKey:       end.UTC().Format(time.RFC3339),
			bootstrapapi.BootstrapTokenUsageAuthentication: "true",
			bootstrapapi.BootstrapTokenDescriptionKey:      "made by proa token create",
		},
	}, nil
}

// externalURL returns the API server's URL with this machine's outgoing address as host.
func externalURL(local string) (string, error) {
	u, err := url.Parse(local)
	if err != nil {
		return "", fmt.Errorf("server of the kubeconfig: %w", err)
	}
	// Connecting a UDP socket sends nothing, but selects the source address.
	conn, err := net.Dial("udp4", "203.0.113.1:9")
	if err != nil {
		conn, err = net.Dial("udp6", "[2001:db8::1]:9")
	}
	if err != nil {
		return "", errors.New("this machine has no address of its own: name one that the other machine reaches with --server https://ADDRESS:" + u.Port())
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	if err != nil {
		return "", err
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String(), nil
}
