package app

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/proa-project/proa/internal/config/layout"
)

// usualKubeletPort is the kubelet's port, which some clients use without looking at the node object.
const usualKubeletPort = 10250

// kubeletPort returns the port of the node's HTTPS server, on which listenKubelet listens.
func (s *server) kubeletPort() int { return s.kubelet.Addr().(*net.TCPAddr).Port }

// listenKubelet opens the port of the node's HTTPS server: the one in the settings or, without one,
// the first free one of these: the port of earlier starts, usualKubeletPort if this is the primary
// cluster, any port.
func (s *server) listenKubelet() (err error) {
	s.kubelet, err = listenFirst(s.kubeletPorts()...)
	if err != nil {
		return fmt.Errorf("node's HTTPS server: %w", err)
	}
	if port := s.kubeletPort(); s.settings.Port == 0 && s.cluster.KubeletPort == 0 && port != usualKubeletPort {
		s.cluster.KubeletPort = port
		if err := s.cluster.save(s.layout.Cluster()); err != nil {
			s.log.Warn("The port of the node may change with the next start", "err", err)
		}
	}
	return nil
}

// findPrimary finds out whether this is the machine's primary cluster.
func (s *server) findPrimary() {
	other, err := claimPrimary(s.layout, layout.DefaultData)
	if err != nil {
		s.log.Warn("Other clusters on this machine may use the same static pods and directories", "err", err)
	}
	s.primary = other == ""
	if !s.primary {
		s.log.Info("Another cluster on this machine has the kubelet's port and directories, and the static pods of the default path", "cluster", other)
	}
}

// kubeletPorts returns the ports at which the node's HTTPS server may listen, the best one first; 0
// stands for any port.
func (s *server) kubeletPorts() (ports []int) {
	if port := int(s.settings.Port); port != 0 {
		return []int{port}
	}
	if saved := s.cluster.KubeletPort; saved != 0 {
		ports = append(ports, saved)
	}
	if s.primary {
		ports = append(ports, usualKubeletPort)
	}
	return append(ports, 0)
}

// listenFirst listens at the first of the ports that is free.
func listenFirst(ports ...int) (net.Listener, error) {
	var errs []error
	for _, port := range ports {
		listener, err := net.Listen("tcp", ":"+strconv.Itoa(port))
		if err == nil {
			return listener, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
