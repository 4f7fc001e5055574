package join

import (
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	bootstraputil "k8s.io/cluster-bootstrap/token/util"
	"k8s.io/cluster-bootstrap/util/tokens"
)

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

// CreateToken creates a bootstrap token that expires after ttl. If settings is not nil, the token is for joining as a
// server, and also lets its holder download those settings.
func CreateToken(ctx context.Context, config *rest.Config, ttl time.Duration, settings []byte) (string, error) {
	token, err := bootstraputil.GenerateBootstrapToken()
	if err != nil {
		return "", fmt.Errorf("make a token: %w", err)
	}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return "", err
	}
	secret, err := tokenSecret(token, time.Now().Add(ttl))
	if err != nil {
		return "", err
	}
	if secret, err = api.CoreV1().Secrets(secret.Namespace).Create(ctx, secret, metav1.CreateOptions{}); err != nil {
		return "", fmt.Errorf("store the token: %w", err)
	}
	if settings != nil {
		if token, err = OfferSettings(ctx, api, secret, token, settings); err != nil {
			return "", err
		}
	}
	return token, nil
}
