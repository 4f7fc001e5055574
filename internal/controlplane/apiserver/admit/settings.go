package admit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	policyconfig "k8s.io/apiserver/pkg/admission/plugin/policy/config"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	quotaconfig "k8s.io/apiserver/pkg/admission/plugin/resourcequota/apis/resourcequota"
	quotavalidation "k8s.io/apiserver/pkg/admission/plugin/resourcequota/apis/resourcequota/validation"
	webhookconfig "k8s.io/apiserver/pkg/admission/plugin/webhook/config"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/apiserver/pkg/util/webhook"
	podsecurityconfig "k8s.io/pod-security-admission/admission/api"
	"k8s.io/pod-security-admission/admission/api/load"
	podsecurityvalidation "k8s.io/pod-security-admission/admission/api/validation"

	"github.com/proa-project/proa/internal/kube/configfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// Options are kube-apiserver's admission flags. The zero value selects the defaults.
type Options struct {
	Enable, Disable []string
	ConfigFile      string // an apiserver.config.k8s.io/v1 AdmissionConfiguration, or ""
	// The tolerationSeconds that DefaultTolerationSeconds adds; nil means 300.
	NotReadySeconds, UnreachableSeconds *int64
}

// Settings holds the selected plugins and their validated configuration.
type Settings struct {
	Plugins []string // in the order in which they run

	PodSecurity   *podsecurityconfig.PodSecurityConfiguration
	Quota         *quotaconfig.Configuration
	NodeSelectors NodeSelectors
	Tolerations   TolerationRules
	EventLimits   []EventLimit
	ImagePolicy   ImagePolicy

	raw map[string][]byte // each configured plugin's JSON
}

// Load validates the options and reads the files that they refer to. An error names the flag, plugin and key.
func Load(o Options) (s *Settings, err error) {
	s = &Settings{raw: map[string][]byte{}}
	if s.Plugins, err = Select(o.Enable, o.Disable); err != nil {
		return nil, err
	}
	if s.PodSecurity, err = load.LoadFromData(nil); err != nil {
		return nil, err
	}
	if o.ConfigFile != "" {
		if err := s.readFile(o.ConfigFile); err != nil {
			return nil, fmt.Errorf("--admission-control-config-file %s: %w", o.ConfigFile, err)
		}
	}
	for _, name := range []string{"EventRateLimit", "ImagePolicyWebhook"} {
		if slices.Contains(s.Plugins, name) && s.raw[name] == nil {
			return nil, fmt.Errorf("--enable-admission-plugins: %s needs a configuration in --admission-control-config-file", name)
		}
	}
	return s, nil
}

// Unused returns the plugins that are configured but not enabled.
func (s *Settings) Unused() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.raw)), func(name string) bool { return slices.Contains(s.Plugins, name) })
}

// Reader returns a plugin's configuration for its constructor in k8s.io/apiserver, or nil if it has none.
func (s *Settings) Reader(plugin string) io.Reader {
	if s.raw[plugin] == nil {
		return nil
	}
	return bytes.NewReader(s.raw[plugin])
}

func (s *Settings) readFile(path string) error {
	data, err := configfile.Read(path)
	if err != nil {
		return err
	}
	if old := (unversioned{}); json.Unmarshal(data, &old) == nil && (old.ImagePolicy != nil || old.NodeSelectors != nil) {
		return s.configureUnversioned(data)
	}
	var file apiserverv1.AdmissionConfiguration
	if err := configfile.DecodeKind(data, &file, "AdmissionConfiguration", "apiserver.config.k8s.io/v1", "apiserver.k8s.io/v1alpha1"); err != nil {
		return err
	}
	for i, p := range file.Plugins {
		if _, err := findPlugin(p.Name); err != nil {
			return fmt.Errorf("plugins[%d].name: %w", i, err)
		}
		if slices.ContainsFunc(file.Plugins[:i], func(other apiserverv1.AdmissionPluginConfiguration) bool { return other.Name == p.Name }) {
			return fmt.Errorf("plugins[%d].name: %s is listed twice", i, p.Name)
		}
		data, err := configurationOf(p, filepath.Dir(path))
		if err == nil && data != nil {
			err = s.configure(p.Name, data)
		}
		if err != nil {
			return fmt.Errorf("plugins[%d] (%s): %w", i, p.Name, err)
		}
	}
	return nil
}

// configurationOf returns a plugin's embedded configuration, or else that in its file, or else nil.
func configurationOf(p apiserverv1.AdmissionPluginConfiguration, dir string) ([]byte, error) {
	switch {
	case p.Configuration != nil:
		return p.Configuration.Raw, nil
	case p.Path == "":
		return nil, nil
	case filepath.IsAbs(p.Path):
		return configfile.Read(p.Path)
	}
	return configfile.Read(filepath.Join(dir, p.Path))
}

func (s *Settings) configure(plugin string, data []byte) (err error) {
	switch plugin {
	case "PodNodeSelector", "ImagePolicyWebhook":
		return s.configureUnversioned(data)
	case "PodSecurity":
		if s.PodSecurity, err = load.LoadFromData(data); err == nil {
			err = podsecurityvalidation.ValidatePodSecurityConfiguration(s.PodSecurity).ToAggregate()
		}
	case "ResourceQuota":
		if s.Quota, err = resourcequota.LoadConfiguration(bytes.NewReader(data)); err == nil {
			err = quotavalidation.ValidateConfiguration(s.Quota).ToAggregate()
		}
	case "PodTolerationRestriction":
		s.Tolerations, err = parseTolerationRules(data)
	case "EventRateLimit":
		s.EventLimits, err = parseEventLimits(data)
	case "MutatingAdmissionWebhook", "ValidatingAdmissionWebhook", "MutatingAdmissionPolicy", "ValidatingAdmissionPolicy":
		err = checkUserDefined(plugin, data)
	default:
		err = errors.New("the plugin takes no configuration")
	}
	s.raw[plugin] = data
	return err
}

// unversioned is the configuration of the two plugins that predate AdmissionConfiguration. It can also be the whole file.
type unversioned struct {
	ImagePolicy   *ImagePolicy      `json:"imagePolicy"`
	NodeSelectors map[string]string `json:"podNodeSelectorPluginConfig"`
}

func (s *Settings) configureUnversioned(data []byte) error {
	var c unversioned
	err := configfile.Decode(data, &c)
	if err == nil && c.NodeSelectors != nil {
		s.raw["PodNodeSelector"] = data
		s.NodeSelectors, err = parseNodeSelectors(c.NodeSelectors)
	}
	if err == nil && c.ImagePolicy != nil {
		s.ImagePolicy, s.raw["ImagePolicyWebhook"] = *c.ImagePolicy, data
		err = s.ImagePolicy.complete()
	}
	return err
}

// checkUserDefined validates the configuration of a webhook or policy plugin.
func checkUserDefined(plugin string, data []byte) (err error) {
	var c struct{ StaticManifestsDir, KubeConfigFile string }
	if json.Unmarshal(data, &c) == nil && c.StaticManifestsDir != "" {
		return errors.New("staticManifestsDir is not supported; put the manifests in the addons directory")
	}
	switch plugin {
	case "MutatingAdmissionPolicy":
		_, err = policyconfig.LoadMutatingConfig(bytes.NewReader(data))
	case "ValidatingAdmissionPolicy":
		_, err = policyconfig.LoadValidatingConfig(bytes.NewReader(data))
	default:
		_, err = webhookconfig.LoadConfig(bytes.NewReader(data))
	}
	if err != nil || c.KubeConfigFile == "" {
		return err
	}
	if err = trust.Check(c.KubeConfigFile); err == nil { // a kubeconfig can name a command to run
		_, err = webhook.NewDefaultAuthenticationInfoResolver(c.KubeConfigFile)
	}
	if err != nil {
		return fmt.Errorf("kubeConfigFile: %w", err)
	}
	return nil
}
