package settings

import (
	_ "crypto/sha256" // for the digests in image names
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distribution/reference"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/nodespec"
)

func verbatim(text string) (string, error) { return text, nil }

var (
	text = typeOf[string]{syntax: syntax{name: "string"}, parse: verbatim}
	word = typeOf[string]{syntax: text.syntax, parse: func(text string) (string, error) { return strings.ToLower(strings.TrimSpace(text)), nil }}

	boolean = typeOf[bool]{syntax: syntax{name: "bool", schema: `{"type": "boolean"}`, isSwitch: true}, parse: parseBool}
	// negated is a boolean whose field holds the opposite.
	negated = typeOf[bool]{syntax: boolean.syntax, format: func(v bool) string { return strconv.FormatBool(!v) }, parse: func(text string) (bool, error) {
		v, err := parseBool(text)
		return !v, err
	}}
	// optional is a boolean that is nil until it is set, because its default is neither true nor false.
	optional = typeOf[*bool]{syntax: boolean.syntax, format: formatOptional, parse: func(text string) (*bool, error) {
		v, err := parseBool(text)
		return &v, err
	}}

	count    = integer(0, math.MaxInt32)
	duration = typeOf[time.Duration]{
		syntax: syntax{name: "duration", schema: `{"anyOf": [{"type": "string", "pattern": "^(0|([0-9.]+(ns|us|µs|ms|s|m|h))+)$"}, {"const": 0}]}`},
		parse:  parseDuration,
	}

	// file is a path, or "-". It becomes absolute, because the server runs in another directory.
	file = typeOf[string]{syntax: syntax{name: "file", isPath: isFile}, parse: func(path string) (string, error) {
		if !isFile(path) {
			return path, nil
		}
		return filepath.Abs(path)
	}}
	// directory is an absolute path, or a keyword.
	directory = typeOf[string]{syntax: syntax{name: "string", isPath: filepath.IsAbs}, parse: verbatim}
	socket    = typeOf[string]{syntax: text.syntax, parse: func(endpoint string) (string, error) {
		if strings.HasPrefix(endpoint, "/") {
			endpoint = "unix://" + endpoint
		}
		return endpoint, nil
	}}

	address = typeOf[netip.Addr]{syntax: syntax{name: "ip"}, parse: func(text string) (a netip.Addr, err error) {
		if a.UnmarshalText([]byte(text)) != nil || a.IsMulticast() {
			err = fmt.Errorf("%.60q is not the IP address of a host", text)
		}
		return a, err
	}}
	floatingAddress = typeOf[netip.Addr]{syntax: syntax{name: "ip"}, parse: func(text string) (netip.Addr, error) {
		a, err := address.parse(text)
		if err != nil || (a.IsValid() && (!a.IsGlobalUnicast() || a.Zone() != "")) {
			err = fmt.Errorf("%.60q is not a single IP address that other hosts can reach, such as 192.0.2.100", text)
		}
		return a.Unmap(), err
	}}
	cidrs = typeOf[CIDRs]{syntax: syntax{name: "ranges", shape: joinedShape}, parse: ParseCIDRs}
	mtu   = typeOf[string]{
		syntax: syntax{name: "string", schema: fmt.Sprintf(`{"anyOf": [{"const": "auto"}, %s]}`, integer(minMTU, maxMTU).schema)},
		parse:  parseMTU,
	}

	image      = typeOf[string]{syntax: syntax{isPath: isArchive}, parse: parseImage}
	objectName = text.checked(func(name string) error {
		if name != "" && nodespec.CheckName(name) != nil {
			return errors.New("use at most 63 lowercase letters, digits, and inner hyphens and dots")
		}
		return nil
	})
	certificateName = text.checked(func(name string) error {
		if net.ParseIP(name) == nil && len(validation.IsDNS1123Subdomain(strings.ToLower(strings.TrimPrefix(name, "*.")))) > 0 {
			return fmt.Errorf("%.80q is neither a DNS name nor an IP address", name)
		}
		return nil
	})
	interfaceName = text.checked(func(name string) error {
		const maxLength = 15 // IFNAMSIZ, without the NUL
		prefix := strings.TrimSuffix(name, "*")
		if prefix == "" || len(prefix) > maxLength || strings.ContainsAny(prefix, "*/:, \t\r\n\x00") {
			return fmt.Errorf("%.80q is neither the name of a network interface, nor the start of one followed by *", name)
		}
		return nil
	})
	audience = text.checked(func(name string) error {
		if name == "" {
			return errors.New("an audience must not be empty")
		}
		return nil
	})
	httpsURL = text.checked(func(text string) error {
		if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "https") {
			return errors.New("want an https URL")
		}
		return nil
	})
	clusterName = text.checked(CheckClusterName)
	// template rejects "", so that an unset shell variable does not silently create an empty cluster.
	template = typeOf[string]{
		syntax: syntax{name: "template", isPath: func(text string) bool { return text != "" && CheckClusterName(text) != nil }},
		parse: func(text string) (string, error) {
			if text == "" {
				return "", errors.New("must be a cluster's name, a data directory or a backup file")
			}
			return text, nil
		},
	}
)

// minorVersion rejects "", so that an unset variable in a test matrix does not silently select the latest version.
var minorVersion = typeOf[string]{syntax: syntax{name: "version", schema: `{"type": ["string", "number"]}`}, parse: func(text string) (string, error) {
	minor, err := kubeversion.ParseMinor(text)
	return minor.String(), err
}}

func integer(least, most int) typeOf[int] {
	return typeOf[int]{
		syntax: syntax{name: "int", schema: fmt.Sprintf(`{"type": "integer", "minimum": %d, "maximum": %d}`, least, most)},
		parse: func(text string) (int, error) {
			switch n, err := strconv.ParseInt(text, 0, 64); {
			case errors.Is(err, strconv.ErrSyntax):
				return 0, fmt.Errorf("%.40q is not a valid integer", text)
			case n < int64(least) || n > int64(most):
				return 0, fmt.Errorf("must be a number from %d to %d", least, most)
			default:
				return int(n), nil
			}
		},
	}
}

func durationFrom(least time.Duration) typeOf[time.Duration] {
	return duration.checked(func(d time.Duration) error {
		if d < least {
			return fmt.Errorf("must be at least %v", least)
		}
		return nil
	})
}

// oneOf is one of some keywords, or "" for the default.
func oneOf(words ...string) typeOf[string] {
	t := text.checked(func(text string) error {
		if text != "" && !slices.Contains(words, text) {
			return fmt.Errorf(`must be "%s"`, strings.Join(words, `" or "`))
		}
		return nil
	})
	t.schema = `{"enum": ["` + strings.Join(words, `", "`) + `"]}`
	return t
}

func isFile(path string) bool { return path != "" && path != "-" }

func parseBool(text string) (bool, error) {
	v, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("must be true or false, not %.40q", text)
	}
	return v, nil
}

func formatOptional(v *bool) string { return strconv.FormatBool(v != nil && *v) }

func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%.40q is not a duration, such as 90s or 1h30m", text)
	case d < 0:
		return 0, errors.New("must not be negative")
	}
	return d, nil
}

// An MTU must suit both IPv4 and IPv6, because a joining node does not know the cluster's IP families yet.
const minMTU, maxMTU = 1280, 65535

func parseMTU(text string) (string, error) {
	if n, err := strconv.Atoi(text); text != "" && text != "auto" && (err != nil || n < minMTU || n > maxMTU) {
		return "", fmt.Errorf(`must be "auto" or a number between %d and %d`, minMTU, maxMTU)
	}
	return text, nil
}

// CIDRs is a list of address ranges, one per IP family.
type CIDRs []netip.Prefix

func (c CIDRs) String() string {
	var texts []string
	for _, r := range c {
		texts = append(texts, r.String())
	}
	return strings.Join(texts, ",")
}

// ParseCIDRs parses ranges that are separated by commas.
func ParseCIDRs(text string) (ranges CIDRs, err error) {
	for one := range strings.SplitSeq(text, ",") {
		r, err := netip.ParsePrefix(strings.TrimSpace(one))
		if err != nil {
			return nil, fmt.Errorf("%.60q is not a CIDR, such as 10.42.0.0/16", one)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

func isArchive(source string) bool {
	return strings.IndexAny(source, "./~") == 0 || filepath.IsAbs(source) || slices.Contains([]string{".tar", ".tgz", ".gz", ".zst"}, filepath.Ext(source))
}

func parseImage(source string) (string, error) {
	if isArchive(source) {
		return filepath.Abs(source)
	}
	name, err := reference.ParseDockerRef(source)
	if err != nil {
		return "", fmt.Errorf("%q: %w", source, err)
	}
	return name.String(), nil
}

// maxClusterName keeps the paths of a rootless cluster's sockets within the kernel's limit of 107 bytes.
const maxClusterName = 32

var validClusterName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// DefaultClusterName selects the cluster that has no other name.
const DefaultClusterName = "default"

// CheckClusterName returns an error if name is not a valid cluster name.
func CheckClusterName(name string) error {
	if len(name) > maxClusterName || !validClusterName.MatchString(name) {
		return fmt.Errorf("%q is not a valid cluster name: use 1 to %d lowercase letters, digits and hyphens, starting and ending with a letter or digit", name, maxClusterName)
	}
	return nil
}
