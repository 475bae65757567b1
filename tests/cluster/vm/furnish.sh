#!/bin/bash
# shellcheck shell=bash
# furnish.sh PAUSE_IMAGE sets up the guests' system.
# It runs in a chroot on the building machine, because all of this is slow under emulation.
# disks.py has put the images and the operator's public key into /staging.
set -euo pipefail
pause_image=$1

write() {
  mkdir -p "$(dirname "$1")"
  cat > "$1"
}

# The kernel's command line gives each guest its name and its machine ID.
rm -f /etc/hostname /etc/resolv.conf /var/lib/dbus/machine-id
: > /etc/machine-id
echo '# The guests have no name server.' > /etc/resolv.conf
write /etc/fstab << END
/dev/vda / ext4 defaults 0 1
/dev/vdb /var/lib/etcd xfs defaults 0 0
END
echo net.ipv4.ip_forward=1 | write /etc/sysctl.d/kubernetes.conf

# An emulated machine misses systemd's usual time limits, and has no time for Debian's periodic jobs.
write /etc/systemd/system.conf.d/slow.conf << END
[Manager]
DefaultTimeoutStartSec=900
DefaultDeviceTimeoutSec=900
END
write /etc/systemd/system/service.d/slow.conf << END
[Service]
WatchdogSec=0
END
systemctl --quiet mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer \
  e2scrub_reap.service fstrim.timer xfs_scrub_all.timer getty.target systemd-networkd-wait-online.service user@.service
systemctl --quiet enable kubelet systemd-networkd
# disks.py has written the network's configuration, so nothing has to generate it at boot.
systemctl --quiet mask systemd-network-generator.service

useradd --create-home --shell /bin/bash --password '*' ops
install -d -m 700 -o ops -g ops /home/ops/.ssh
install -m 600 -o ops -g ops /staging/authorized_keys /home/ops/.ssh/
echo 'ops ALL=(ALL) NOPASSWD: ALL' | write /etc/sudoers.d/ops
write /etc/systemd/system/ssh.service.d/own-key.conf << END
[Service]
ExecStart=
ExecStart=/usr/sbin/sshd -D -h /etc/ssh/ssh_host_%H_key
END

write /etc/containerd/config.toml << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$pause_image"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      SystemdCgroup = true
END
# crictl keeps its default timeout of 2 s, so runbook has to raise it by itself.
echo 'runtime-endpoint: unix:///run/containerd/containerd.sock' > /etc/crictl.yaml

containerd 2> /staging/containerd.log &
containerd_pid=$!
until ctr version > /dev/null 2>&1; do
  kill -0 "$containerd_pid"
  sleep 1
done
for image in /staging/*.tar; do
  ctr --namespace k8s.io images import "$image" > /dev/null
done
kill "$containerd_pid"
wait "$containerd_pid"

# Debian's policy does not allow all that Kubernetes does. So these domains only log what the policy would deny.
for domain in kubelet_t kubeadm_t dockerd_t container_engine_t spc_t container_t; do
  echo "(optional permissive_$domain (typepermissive $domain))"
done > /staging/kubernetes_permissive.cil
semodule --noreload --install /staging/kubernetes_permissive.cil
# Auditing every system call is slow. Denials are still logged.
echo '-a never,task' | write /etc/audit/rules.d/zz-no-system-calls.rules
mkdir -p /etc/cni/net.d /etc/kubernetes/manifests /var/lib/{etcd,kubelet} /var/log/{containers,journal,pods}
setfiles -m -F -e /proc -e /dev -e /run -e /staging /etc/selinux/default/contexts/files/file_contexts /

truncate --size 4G /staging/etcd.raw
mkfs.xfs -q /staging/etcd.raw
