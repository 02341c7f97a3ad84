#!/bin/bash
# The first process of a node, in namespaces of its own: node.sh NAME VAR CONFIGURATION LOGS NETWORK [ARGUMENTS OF THE KUBELET]
# It mounts the node's files, and keeps containerd, the kubelet and, unless NETWORK is cilium, kube-proxy running. All Pods end with it.
set -eu
name=$1 var=$2 configuration=$3 logs=$4 network=$5
shift 5
echo "$name" >/proc/sys/kernel/hostname
mount --make-rshared /
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lock /run/netns /run/proc
mount --rbind "$var" /var
mount --bind "$configuration/os-release" /etc/os-release
[ ! -e /etc/localtime ] || mount --bind "$configuration/localtime" /etc/localtime
for identity in /sys/class/dmi/id/product_uuid /etc/machine-id; do # the kubelet reports the first that exists as systemUUID
    [ ! -e $identity ] || mount --bind "$configuration/uuid" $identity
done

# The control groups and the kernel's settings belong to the computer that runs the tests, so the node may only read them. Those of the
# network are the node's own. crun refuses a mixture of both versions of control groups.
umount /sys/fs/cgroup/unified 2>/dev/null || true
for group in /sys/fs/cgroup /sys/fs/cgroup/*/; do
    ! mountpoint -q "$group" || mount -o remount,bind,ro "$group"
done
mount -t proc proc /run/proc
mount --bind -o ro /proc/sys /proc/sys
mount --bind /run/proc/sys/net /proc/sys/net
if [ "$network" = cilium ]; then
    # The chart mounts these settings for writing, so the node has plain copies of them. Those that only start an action cannot be read.
    cp --recursive /proc/sys/kernel /run/kernel 2>/dev/null || true
    mount --bind /run/kernel /proc/sys/kernel
    # The node has a cgroup namespace, so this shows only its own group. The root of all groups has no type.
    mkdir -p /run/cilium/cgroupv2
    mount -t cgroup2 cgroup2 /run/cilium/cgroupv2
    test -e /run/cilium/cgroupv2/cgroup.type
    mount -t bpf bpf /sys/fs/bpf
    # In place of Talos' KubePrism, which offers the API server on each node.
    iptables -t nat -A OUTPUT -d 127.0.0.1 -p tcp --dport 7445 -j DNAT --to-destination "$(cat "$configuration/api-server")"
    iptables -t nat -A POSTROUTING -s 127.0.0.1 -o eth0 -j MASQUERADE
fi
for setting in kernel/panic=10 kernel/panic_on_oops=1 vm/overcommit_memory=1; do # the kubelet does not start with other values
    file=/run/$(basename "${setting%=*}")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.route_localnet=1

keep_running() {
    while true; do
        "$@" >>"$logs/$name.$1.log" 2>&1 || true
        sleep 1
    done
}
keep_running containerd --config "$configuration/containerd.toml" &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
PATH=$configuration/bin:$PATH keep_running kubelet --config "$configuration/kubelet.json" --hostname-override "$name" "$@" &
[ "$network" = cilium ] || keep_running kube-proxy --config "$configuration/kube-proxy.json" --hostname-override "$name" &
wait
