#!/bin/bash
# The first process of a container: mounts what Talos expects, and becomes its machined. Usage: boot.sh NAMESERVER HOSTNAME
set -euo pipefail
read -r _ outer_root _ </proc/self/uid_map
if [ $$ != 1 ] || [ "$outer_root" = 0 ]; then
    echo "Talos changes settings of the kernel, so it runs only in a user namespace whose root is not that of this computer." >&2
    exit 1
fi
disk=/mnt/disk tools=/usr/local/libexec
mount --bind /mnt/system /mnt/system # an inherited mount cannot become the root
cd /mnt/system
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys # if it were read-only from the start, no Pod could mount one
mount -t cgroup2 cgroup2 sys/fs/cgroup
for folder in dev run system tmp; do mount -t tmpfs -o mode=755 tmpfs $folder; done

for device in full null random tty urandom zero; do
    touch dev/$device
    mount --bind /dev/$device dev/$device
done
mkdir dev/mqueue dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd

for folder in opt system/state var; do
    mkdir -p $disk/$folder $folder
    mount --bind $disk/$folder $folder
done
mkdir -p opt/cni/net.d
ln -sfn /run var/run
hostname "$2" # the election for a virtual address tells machines apart by it
cp -a etc run/etc # Talos covers /etc with an overlay, which would hide a file that is mounted into it
mount --bind run/etc etc
hostname >etc/hostname
if [ -e $disk/extensions.yaml ]; then cat $disk/extensions.yaml >etc/extensions.yaml; fi
echo "nameserver $1" >etc/resolv.conf

# Talos writes these even in container mode. The kernel refuses that, so they become plain files.
mkdir run/settings run/proc
for setting in fs/aio-max-nr fs/inotify/max_user_instances kernel/panic kernel/pid_max vm/overcommit_memory; do
    cat proc/sys/$setting >run/settings/${setting##*/}
    mount --bind run/settings/${setting##*/} proc/sys/$setting
done
mount -t proc proc run/proc # a Pod can mount proc only while an uncovered one exists

pivot_root . mnt
$tools/busybox umount -l /mnt
$tools/busybox mount -o remount,bind,ro /
exec $tools/busybox env -i PLATFORM=container $tools/setpriv --bounding-set -sys_time,-sys_boot,-sys_module /sbin/init
