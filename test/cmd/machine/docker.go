package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// farewell is a pod that needs some seconds to stop, and records its starts and stops in the container's volume.
const farewell = `
apiVersion: v1
kind: Pod
metadata: {name: farewell, labels: {app: farewell}}
spec:
  volumes: [{name: log, hostPath: {path: /var/lib/proa/farewell, type: DirectoryOrCreate}}]
  containers:
  - name: main
    image: busybox:1
    command: [sh, -c, "trap 'sleep 3; echo stop >>/log/events; exit' TERM; echo start >>/log/events; hostname >/tmp/index.html; httpd -h /tmp; sleep 100005 & wait"]
    resources: {limits: {memory: 64Mi}}
    volumeMounts: [{name: log, mountPath: /log}]
`

// dockerImage runs the commands of docs/guides/docker.md with Docker on cgroup v2.
func dockerImage(s *session) error {
	if s.imageArchive == "" {
		fmt.Println("skipped: container image checks require -image")
		return nil
	}
	if err := loadImage(s); err != nil {
		return err
	}
	const (
		run     = "sudo docker run -d --name proa --privileged --stop-timeout 300 -p 127.0.0.1:7443:6443 -p 127.0.0.1:8081:80 -v proa:/var/lib/proa proa:test"
		wait    = "; sudo docker exec proa proa status --wait 10m && echo started || sudo docker logs --tail 30 proa"
		kubectl = "./client kubectl --kubeconfig docker.kubeconfig "
		// `docker rm -f` fails if the processes take more than some seconds to exit.
		remove = "sudo docker kill proa 2>&1; sudo docker wait proa && sudo docker rm proa"
		// events waits for the pod's HTTP server, which starts after the pod has logged its start, and prints the log.
		events = "; curl -fs --max-time 10 --retry 120 --retry-delay 3 --retry-all-errors http://127.0.0.1:8081; " + kubectl + "exec farewell -- cat /log/events | xargs"
	)
	if !s.expect("the image starts a cluster", "(?m)^started$", run+wait) {
		return nil
	}
	s.expect("the kubeconfig works outside the container", " Ready ", `sudo cp /proc/$(sudo docker inspect --format '{{.State.Pid}}' proa)/exe client
		sudo docker exec proa proa kubeconfig --server 127.0.0.1:7443 >docker.kubeconfig; `+kubectl+"get nodes")
	s.expect("a LoadBalancer is reachable on a published port", "\nfarewell\nstart\n$", "sudo docker exec -i proa proa image import - <busybox.tar; "+
		kubectl+"apply -f - <<<"+quote(farewell)+"; "+kubectl+"expose pod farewell --type LoadBalancer --port 80"+events)
	s.expect("the memory limit is set and a Service is reachable by name", "67108864\nfarewell", kubectl+"exec farewell -- sh -c 'cat /sys/fs/cgroup/memory.max; timeout 60 wget -qO- http://farewell.default'")
	s.expect("docker stop succeeds", "\n0\n$", "sudo docker stop proa; sudo docker inspect --format '{{.State.ExitCode}}' proa")
	s.expect("the pod stopped gracefully and restarts", "\nstart stop start\n$", "sudo docker start proa"+wait+events)
	s.expect("a new container reuses the volume", "\nstart stop start start\n$", remove+"; "+run+wait+events)
	s.never("removal leaves no pod process or cgroup behind", "{ "+remove+" && sudo docker volume rm proa; } >/dev/null; pgrep -f '^sleep 100005'; sudo find /sys/fs/cgroup -name 'docker-*'")
	return nil
}

// loadImage converts the OCI archive, which Debian's Docker cannot read, and loads it.
func loadImage(s *session) error {
	archive := s.vm.file("image.tar")
	out, err := exec.CommandContext(s.ctx, "skopeo", "copy", "--quiet", "oci-archive:"+s.imageArchive, "docker-archive:"+archive+":proa:test").CombinedOutput()
	if err != nil {
		return fmt.Errorf("convert the image: %w: %s", err, strings.TrimSpace(string(out)))
	}
	if err := s.upload(archive); err != nil {
		return err
	}
	s.expect("Docker loads the image and uses cgroup v2", "proa:test\n2\n", "sudo systemctl start docker; sudo docker load -qi "+filepath.Base(archive)+"; sudo docker info --format '{{.CgroupVersion}}'")
	return s.uploadBusybox()
}
