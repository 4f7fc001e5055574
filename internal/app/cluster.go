package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/proa-project/proa/internal/cli"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// cluster is the content of cluster.json: settings that are chosen when the cluster is
// created. Most can't change later, because objects in the API refer to them.
type cluster struct {
	layout.Mark
	// ID is also in the cluster's state. Empty until the first start has made the
	// state, and in files written before clusters had IDs.
	ID      string        `json:"id,omitempty"`
	Node    string        `json:"node"`
	APIPort int           `json:"apiPort,omitempty"`
	Ranges  podnet.Ranges `json:"ranges"`
	// Etcd is the external etcd cluster; nil means the embedded one.
	Etcd *cli.EtcdConfig `json:"etcd,omitempty"`
	// KubeletPort is the port of the node's HTTPS server if it is not the usual one.
	KubeletPort int `json:"kubeletPort,omitempty"`
	// Runtime is the CRI socket of the runtime used last; "" means the built-in one.
	Runtime string `json:"runtime,omitempty"`
	// CNI names the CNI plugins used last; the zero value means the built-in network.
	CNI cli.CNIConfig `json:"cni,omitzero"`
	// Server is set on a node whose control plane runs on another machine: the URL of the API
	// server. Ranges come from that server too.
	Server string `json:"server,omitempty"`
	// Pods is the node's pod CIDR. It is invalid on a node that has not joined yet, and on the
	// first server of an older release, which has the first /24 of the cluster's range.
	Pods netip.Prefix `json:"pods,omitzero"`
	// SecondPods is the node's pod CIDR of the second IP family, if the cluster has one.
	SecondPods netip.Prefix `json:"secondPods,omitzero"`
	// Joined is the URL of the server by which this one has joined the cluster as a server.
	Joined string `json:"joined,omitempty"`
	// EtcdPort is where the embedded etcd listens for those of other servers; 0 until there may be
	// others.
	EtcdPort int `json:"etcdPort,omitempty"`
}

// loadCluster reads cluster.json, or creates it for a new cluster, whose address ranges are none of
// others. It applies what the user wants to change.
func loadCluster(want cli.ServerConfig, others []podnet.Ranges) (cluster, error) {
	path := want.Layout.Cluster()
	c, err := readCluster(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(err, checkNoCluster(want.Layout))
	}
	switch {
	case errors.Is(err, errDamaged):
		return cluster{}, err
	case errors.Is(err, fs.ErrNotExist) && want.Join.Server != "":
		node, err := nodeName(want.Node.Name)
		return cluster{Node: node, Server: want.Join.Server}, err // registerNode saves it after the server has accepted the node
	case errors.Is(err, fs.ErrNotExist):
		return makeCluster(path, want, others)
	case err != nil:
		return cluster{}, err
	}
	return c.follow(path, want)
}

// readCluster reads cluster.json. It returns an error if that was written by a newer proa
// with another format of the data folder.
func readCluster(path string) (c cluster, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return cluster{}, fmt.Errorf("read cluster: %w", err)
	}
	if err := json.Unmarshal(data, &c); err != nil || c.Node == "" {
		return cluster{}, fmt.Errorf("%w: %s can't be read. %s", errDamaged, path, restoreSettings)
	}
	return c, c.Check(filepath.Dir(path))
}

// follow applies the flags that differ from before, or returns an error for one that can't
// change.
func (c cluster) follow(path string, want cli.ServerConfig) (cluster, error) {
	before := c
	c.Mark = layout.CurrentMark()
	if name := want.Node.Name; name != "" && name != c.Node {
		return cluster{}, fmt.Errorf("the node here is %s and can't become %s: pods are bound to it by its name", c.Node, name)
	}
	for _, r := range []struct {
		flag      string
		want, has []netip.Prefix
	}{{"--cluster-cidr", want.ClusterCIDRs, c.Ranges.Clusters()}, {"--service-cidr", want.ServiceCIDRs, c.Ranges.Services()}} {
		if len(r.want) > 0 && !slices.Equal(r.want, r.has) {
			return cluster{}, fmt.Errorf("%s %s: the cluster here uses %s and can't change it: its objects name these addresses", r.flag, podnet.Join(r.want), podnet.Join(r.has))
		}
	}
	switch {
	case want.Join.Server != "" && c.Joined != "": // the service still has the flags with which it joined
	case want.Join.Server != "" && c.Server == "":
		return cluster{}, errors.New("the folder holds a cluster of its own: name another with --data-dir, or remove this one with `proa down --purge`")
	case want.Join.Server != "":
		c.Server = want.Join.Server
	case want.APIPort != 0 && c.Server != "":
		return cluster{}, fmt.Errorf("the folder is a node's of the cluster at %s and has no API server: leave out --api-port", c.Server)
	case want.APIPort != 0:
		c.APIPort = want.APIPort
	}
	if len(want.Etcd.Endpoints) > 0 {
		if _, err := os.Stat(want.Layout.Etcd()); err == nil {
			return cluster{}, fmt.Errorf("--etcd-servers: the cluster's state is in its own etcd, in %s, and would be left behind there", want.Layout.Etcd())
		}
		c.Etcd = &want.Etcd
	}
	if reflect.DeepEqual(c, before) {
		return c, nil
	}
	before.Version = c.Version
	err := c.save(path)
	if errors.Is(err, syscall.ENOSPC) && reflect.DeepEqual(c, before) {
		err = nil // only the release is new: a later start notes it
	}
	return c, err
}

func makeCluster(path string, want cli.ServerConfig, others []podnet.Ranges) (cluster, error) {
	ranges, err := podnet.RangesOf(want.ClusterCIDRs, want.ServiceCIDRs)
	if err == nil {
		ranges, err = podnet.ChooseRanges(ranges, others...)
	}
	if err != nil {
		return cluster{}, err
	}
	node, err := nodeName(want.Node.Name)
	if err != nil {
		return cluster{}, err
	}
	c := cluster{Mark: layout.CurrentMark(), Node: node, APIPort: cmp.Or(want.APIPort, cli.DefaultAPIPort), Ranges: ranges}
	if len(want.Etcd.Endpoints) > 0 {
		c.Etcd = &want.Etcd
	}
	return c, c.save(path)
}

func (c cluster) save(path string) error {
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(data, '\n'), 0o600)
}

// maxNodeName is how long a node's name may be, which is also the value of a label.
const maxNodeName = validation.LabelValueMaxLength

// nodeName returns wanted if it is a valid name, or else one made of the host's name.
func nodeName(wanted string) (string, error) {
	if wanted != "" {
		problems := validation.IsDNS1123Subdomain(wanted)
		if len(wanted) > maxNodeName {
			problems = append(problems, validation.MaxLenError(maxNodeName))
		}
		if len(problems) > 0 {
			return "", fmt.Errorf("--node-name %q: %s", wanted, strings.Join(problems, "; "))
		}
		return wanted, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("node name: %w", err)
	}
	name := nodeNameOf(host)
	if name == "" {
		return "", fmt.Errorf("no node can have the host's name %q; set another with --node-name", host)
	}
	return name, nil
}

// nodeNameOf returns the nearest name to the host's that a node can have, like my-server for My_Server; "" if there is none.
func nodeNameOf(host string) string {
	valid := strings.Map(func(r rune) rune {
		if r == '.' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' {
			return r
		}
		return '-'
	}, strings.ToLower(strings.TrimSpace(host)))
	var parts []string
	for part := range strings.SplitSeq(valid, ".") {
		if part = strings.Trim(part, "-"); part != "" {
			parts = append(parts, part)
		}
	}
	name := strings.Join(parts, ".")
	return strings.TrimRight(name[:min(len(name), maxNodeName)], "-.")
}

// podRanges returns the node's pod CIDRs, one for each IP family, the primary one first.
func (c cluster) podRanges() (pods []netip.Prefix) {
	for i, r := range c.Ranges.Clusters() {
		if own := []netip.Prefix{c.Pods, c.SecondPods}[i]; own.IsValid() {
			pods = append(pods, own)
		} else {
			pods = append(pods, netip.PrefixFrom(r.Addr(), podnet.NodeBits(r, 0)))
		}
	}
	return pods
}

// setPodRanges stores the node's pod CIDRs.
func (c *cluster) setPodRanges(own []netip.Prefix) {
	if c.Pods = own[0]; len(own) > 1 {
		c.SecondPods = own[1]
	}
}

func (c cluster) url() string {
	if c.Server != "" {
		return c.Server
	}
	return "https://127.0.0.1:" + strconv.Itoa(c.APIPort)
}

// nodeAddrs returns the node's InternalIPs, the primary one first. They are on a link of its own,
// so they stay when the machine's addresses change.
func (c cluster) nodeAddrs() (addrs []netip.Addr) {
	for _, r := range c.podRanges() {
		addrs = append(addrs, r.Addr().Next())
	}
	return addrs
}

func (c cluster) nodeAddr() netip.Addr { return c.nodeAddrs()[0] }

// advertisedAddr returns the address of this node at which the "kubernetes" service finds the API
// server: it is of the services' primary IP family.
func (c cluster) advertisedAddr() netip.Addr {
	return podnet.InFamily(c.podRanges(), c.Ranges.Service.Addr()).Addr().Next()
}

// serviceAddr returns the address of the "kubernetes" service.
func (c cluster) serviceAddr() netip.Addr { return c.Ranges.Service.Addr().Next() }

// dnsAddrs returns the addresses of the kube-dns service: the tenth of each range, as in
// clusters of kubeadm.
func (c cluster) dnsAddrs() (addrs []netip.Addr) {
	for _, r := range c.Ranges.Services() {
		a := r.Addr()
		for range 10 {
			a = a.Next()
		}
		addrs = append(addrs, a)
	}
	return addrs
}
