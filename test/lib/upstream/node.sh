#!/usr/bin/env bash
# PID 1 of the node that cluster.sh runs. Logs are in DIR/log.
set -euo pipefail
[ $$ = 1 ] || { echo "run cluster.sh instead" >&2; exit 2; }
dir=$1 net=$2
ip=$net.2 pods=10.244.0.0/24 services=10.96.0.0/16 pki=/etc/kubernetes/pki
export KUBECONFIG=/etc/kubernetes/super-admin.conf HOME=$dir
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
cd "$dir"

# The first run enters the named cgroup, which becomes the root for the second one.
if [ $# = 3 ]; then
  while read -r root _; do
    mkdir "$root/$3"
    for file in cpuset.cpus cpuset.mems; do # cgroup v1 does not inherit them
      [ ! -e "$root/$file" ] || cat "$root/$file" >"$root/$3/$file"
    done
    echo 0 >"$root/$3/cgroup.procs"
  done <cgroups
  exec unshare --cgroup bash "$0" "$dir" "$net"
fi

isolate() {
  # The kubelet uses each controller's first mount, which could be that of a proa node, hidden below /run.
  findmnt --list --noheadings --output TARGET --types cgroup,cgroup2 | tac | xargs -d '\n' umount --lazy
  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir lib log /run/etc /run/etc.work
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc.work overlay /etc
  mount --bind lib /var/lib
  mount --bind log /var/log
  rm -rf /etc/resolv.conf /etc/hosts /etc/kubernetes /etc/containerd /etc/cni
  touch /etc/resolv.conf # without a name server to wait for
  echo node >/proc/sys/kernel/hostname
  echo "127.0.0.1 localhost"$'\n'"$ip node" >/etc/hosts

  umount --lazy /sys
  mount -t sysfs sysfs /sys
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  while read -r root type options; do
    mkdir -p "$root"
    mount -t "$type" -o "$options" "$type" "$root"
  done <cgroups
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then # cgroup v2 delegates controllers only from a cgroup without processes
    mkdir /sys/fs/cgroup/init
    echo 0 >/sys/fs/cgroup/init/cgroup.procs
    sed 's/[^ ]*/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
  fi
  mount --make-rshared /

  # The kubelet would set these on the real host.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done

  ip link set lo up
  ip link set eth0 up
  ip address add "$ip/24" dev eth0
  ip route add default via "$net.254" # Services need a route; this gateway does not exist
  echo 1 >/proc/sys/net/ipv4/ip_forward
}

start() { "$@" >"/var/log/$1.log" 2>&1 & }

retry() {
  local deadline=$((SECONDS + 300))
  until "$@" >/var/log/retry.log 2>&1; do
    [ $SECONDS -lt $deadline ] || { tail -n 5 /var/log/*.log >&2; exit 1; }
    sleep 0.2
  done
}

# The control plane's flags are those of kubeadm, without leader election, which a busy host would lose.
start_api_server() {
  cat >kubeadm.yaml <<EOF
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $ip}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
networking: {serviceSubnet: $services}
EOF
  for phase in certs kubeconfig; do kubeadm init phase $phase all --config kubeadm.yaml >/dev/null; done
  start etcd --data-dir=/var/lib/etcd --listen-{client-urls=http://127.0.0.1:2379,peer-urls=http://127.0.0.1:2380} --advertise-client-urls=http://127.0.0.1:2379 \
    --experimental-watch-progress-notify-interval=5s
  start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address="$ip" --service-cluster-ip-range=$services \
    --allow-privileged --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction \
    --client-ca-file=$pki/ca.crt --tls-cert-file=$pki/apiserver.crt --tls-private-key-file=$pki/apiserver.key \
    --kubelet-client-certificate=$pki/apiserver-kubelet-client.crt --kubelet-client-key=$pki/apiserver-kubelet-client.key \
    --kubelet-preferred-address-types=InternalIP --service-account-issuer=https://kubernetes.default.svc.cluster.local \
    --service-account-key-file=$pki/sa.pub --service-account-signing-key-file=$pki/sa.key \
    --proxy-client-cert-file=$pki/front-proxy-client.crt --proxy-client-key-file=$pki/front-proxy-client.key \
    --requestheader-client-ca-file=$pki/front-proxy-ca.crt --requestheader-allowed-names=front-proxy-client \
    --requestheader-username-headers=X-Remote-User --requestheader-group-headers=X-Remote-Group --requestheader-extra-headers-prefix=X-Remote-Extra-
}

start_controllers() {
  local limits=() ranges=()
  if [ -n "${SIMULATED_RANGE:-}" ]; then
    limits=(--kube-api-qps=100000 --kube-api-burst=100000)
    ranges=(--allocate-node-cidrs --cluster-cidr="$SIMULATED_RANGE")
  fi
  start kube-controller-manager --leader-elect=false --kubeconfig=/etc/kubernetes/controller-manager.conf --use-service-account-credentials \
    --root-ca-file=$pki/ca.crt --service-account-private-key-file=$pki/sa.key --flex-volume-plugin-dir=/var/lib/volume-plugins \
    --cluster-signing-cert-file=$pki/ca.crt --cluster-signing-key-file=$pki/ca.key "${limits[@]}" "${ranges[@]}"
  start kube-scheduler --leader-elect=false --kubeconfig=/etc/kubernetes/scheduler.conf "${limits[@]}"
}

# The sandbox image is made of busybox, so that nothing is pulled.
import_pause() (
  mkdir pause
  cd pause
  cp "$(command -v busybox)" sleep
  tar -cf layer.tar sleep
  printf '{"os": "linux", "architecture": "%s", "config": {"Entrypoint": ["/sleep", "8640000"]}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%.64s"]}}' \
    "$(dpkg --print-architecture)" "$(sha256sum layer.tar)" >config.json
  echo '[{"Config": "config.json", "RepoTags": ["proa.test/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
  tar -cf image.tar ./*.json layer.tar
  retry ctr --address "$dir/containerd.sock" --namespace k8s.io images import image.tar
)

start_runtime() {
  mkdir -p /etc/containerd /etc/cni/net.d
  local plugins=/usr/lib/cni
  [ -d $plugins ] || plugins=/opt/cni/bin
  cat >/etc/containerd/config.toml <<EOF
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc = {address = "$dir/containerd.sock"}
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "proa.test/pause:1"
restrict_oom_score_adj = true
cni = {bin_dir = "$plugins"}
EOF
  [ -z "${MIRROR_PORT:-}" ] || echo "registry.mirrors.'*'.endpoint = ['http://$net.1:$MIRROR_PORT']" >>/etc/containerd/config.toml
  cat >/etc/cni/net.d/pods.conflist <<EOF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "ranges": [[{"subnet": "$pods"}]], "routes": [{"dst": "0.0.0.0/0"}]}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
EOF
  cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$dir/containerd.sock
authentication: {x509: {clientCAFile: $pki/ca.crt}}
clusterDNS: [$ip]
clusterDomain: cluster.local
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/volume-plugins
EOF
  cat >Corefile <<EOF
.:53 {
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG $(kubectl config current-context)
    pods insecure
    ttl 30
  }
}
EOF
  start containerd
}

# One watch takes less CPU time from the starting components than polling would.
await_node() (
  exec 3< <(exec timeout 300 kubectl get nodes --watch -o jsonpath='{.status.conditions[?(@.type=="Ready")].status}{"\n"}')
  trap 'kill $! 2>/dev/null' EXIT
  grep -q True <&3 || { tail -n 5 /var/log/*.log >&2; exit 1; }
)

start_node() {
  retry test -S "$dir/containerd.sock"
  start kubelet --config=kubelet.yaml --kubeconfig=/etc/kubernetes/kubelet.conf --node-ip="$ip"
  await_node
  echo "# the node is Ready"
  import_pause
  kubectl create clusterrolebinding kubeadm:cluster-admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins >/dev/null
  start kube-proxy --kubeconfig=$KUBECONFIG --proxy-mode=nftables --cluster-cidr=$pods --conntrack-max-per-core=0 --oom-score-adj=0
  start coredns -conf Corefile
}

# There is no provisioner, so the default class has a fixed number of volumes, each for one use.
volumes() {
  cat <<EOF
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
EOF
  for i in {1..32}; do
    install -d -m 777 "/var/lib/volumes/$i"
    cat <<EOF
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$i}
spec: {storageClassName: standard, capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /var/lib/volumes/$i}}
EOF
  done
}

isolate
start_api_server
[ -n "${SIMULATED_RANGE:-}" ] || start_runtime
retry curl --fail --cacert $pki/ca.crt "https://$ip:6443/readyz"
start_controllers
if [ -n "${SIMULATED_RANGE:-}" ]; then
  echo "# the API server is ready"
else
  start_node
  volumes | kubectl create -f - >/dev/null
fi
retry kubectl get serviceaccount default
cp $KUBECONFIG kubeconfig.new
mv kubeconfig.new kubeconfig
echo "export KUBECONFIG=$dir/kubeconfig"
wait -n || true
echo "a component has exited; the logs in $dir/log end with:" >&2
tail -n 3 /var/log/*.log >&2
exit 1
