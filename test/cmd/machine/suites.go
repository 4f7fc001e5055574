package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// kernelParts returns the parts that need cgroup v2, systemd or AppArmor. Those with Docker are last, because it changes
// the firewall.
func kernelParts() []part {
	parts := []part{{"cluster", kernelCluster}, {"labelled", labelled}, critest.part()}
	parts = append(parts, upstreamParts()...)
	for _, pkg := range kernelPackages {
		parts = append(parts, goTests("go", "internal/"+pkg, "", ".*").part())
	}
	parts = append(parts, goTests("go", "test/e2e", "", kernelE2E+"|"+systemdE2E).part())
	for _, pkg := range kernelPackages {
		parts = append(parts, goTests("container", "internal/"+pkg, asInCI, ".*").part())
	}
	return append(parts, goTests("container", "test/e2e", asInCI, kernelE2E).part())
}

// The tests of test/e2e that depend on the cgroup version, swap, AppArmor or WireGuard, and one that systemd could disturb.
const (
	kernelE2E = "RootlessUser|ResizeInPlace|CgroupLimitsInContainer|OutOfMemory.*|PodsCannotUseReservedMemory|ResourceUsage|" +
		"SysctlsAndAppArmor|UserNamespace|CapabilitiesAndPrivileges|ReadOnlySysCoversHostCgroups|Registry"
	systemdE2E = "PodsSurviveServerKill"
)

// kernelPackages are the packages below internal/ whose tests run in the VM, and in a container there.
var kernelPackages = []string{
	"runtime/keeper/cgroup", "runtime/keeper/server", "runtime/cri", "node/quiesce", "cluster/server/standby",
	"runtime/keeper/sandbox", "runtime/oci/launch", "sys/mountns", "sys/beneath", "node/volume", "network/podnet",
	"network/packetfilter", "network/proxy", "network/policy", "cluster/server/cleanup",
}

// suite is a test program that is built on this host and runs in the VM, which has the checkout at /src, read-only.
type suite struct {
	name   string
	build  []string // arguments of the go command
	script string   // runs as root in /src; its exit status is the result
}

var critest = suite{
	name:   "critest",
	build:  []string{"run", "./test/cmd/critest", "-pack"},
	script: "rm -rf /var/tmp/critest; cp -r .cache/critest /var/tmp; cd /usr/local; /var/tmp/critest/run -packed -out /var/tmp/critest",
}

// goTests returns the matching tests of a package. The wrapper is shell text that precedes their command.
func goTests(group, dir, wrapper, tests string) suite {
	pkg := strings.TrimPrefix(dir, "internal/")
	binary := path.Join(results, fileName(pkg)+".test")
	return suite{
		name:  group + "/" + pkg,
		build: []string{"test", "-c", "-vet=off", "-o", binary, "./" + dir},
		script: loadModules + fmt.Sprintf("install %s /usr/local/bin; %s env --chdir /src/%s "+
			"PROA_KEEPER_PROGRAMS=/usr/local/bin /usr/local/bin/%s -test.v -test.timeout 20m -test.run %s",
			binary, wrapper, dir, path.Base(binary), quote("^(Test|Fuzz)("+tests+")$")),
	}
}

// loadModules loads br_netfilter, as hack/setup.sh does, and loop, which CI's kernel has built in. A container gets only
// the loop devices that exist when it starts. The legacy iptables would load their tables with /sbin/modprobe, which
// CI's container has and this one lacks.
const loadModules = "modprobe -a br_netfilter loop ip_tables ip6_tables\n"

// asInCI runs a command in a new container with the options of .github/workflows/ci.yml, and the VM's programs and modules.
// As there, the command is isolated and must leave nothing behind.
// The image omits the /sbin symlink, through which the /usr volume would hide /sbin/docker-init.
const asInCI = `systemctl start docker
docker image inspect ci >/dev/null 2>&1 || tar -cC / etc --no-recursion bin lib lib64 root run tmp var var/log var/run var/tmp | docker import - ci
docker run --rm --privileged --init --volume /tmp --volume /var/lib/proa --volume /usr:/usr --volume /src:/src ci \
	/src/hack/leftovers.sh /src/hack/isolate.sh`

// dropCaches makes the VM see files that were built after it had read the checkout.
const dropCaches = "sysctl -q vm.drop_caches=3\n"

func (u suite) part() part { return part{u.name, u.run} }

func (u suite) run(s *session) error {
	if out, err := exec.CommandContext(s.ctx, "go", u.build...).CombinedOutput(); err != nil {
		return fmt.Errorf("build: %w\n%s", err, out)
	}
	log, err := os.Create(filepath.Join(results, fileName(u.name)+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	began, cmd := time.Now(), s.vm.ssh(s.ctx, "sudo env --chdir /src PROA_IMAGE_CACHE=off bash -ec "+quote(dropCaches+u.script))
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Run(); err != nil {
		s.failed++
		fmt.Printf("FAIL %5.1f s  %s: %v; see %s\n", time.Since(began).Seconds(), u.name, err, log.Name())
		return nil
	}
	s.passed++
	fmt.Printf("ok   %5.1f s  %s\n", time.Since(began).Seconds(), u.name)
	return nil
}

// prepareForSuites mounts the checkout and installs proa from a directory in it. It also adds swap, huge pages, and those
// of Ubuntu's restrictions that Debian's kernel has.
func (s *session) prepareForSuites(proa string) error {
	out, err := s.vm.run(s.ctx, "sudo sh -ec "+quote(`
		! mountpoint -q /src || umount /src
		mount --mkdir -t 9p -o ro,cache=loose,trans=virtio,msize=512000 checkout /src
		[ -e /swap ] || { mkswap --quiet --file /swap --size 256M; swapon /swap; }
		sysctl -q vm.nr_hugepages=8 kernel.apparmor_restrict_unprivileged_unconfined=1 kernel.yama.ptrace_scope=1 kernel.kptr_restrict=1
		cd /src; cd "$0"; install -t /usr/local/bin `+strings.Join(built, " "))+" "+quote(proa))
	if err != nil {
		return fmt.Errorf("prepare the VM: %w: %s", err, out)
	}
	return nil
}
