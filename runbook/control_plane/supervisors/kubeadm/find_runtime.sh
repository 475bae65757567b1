# Prints the endpoint of the container runtime that crictl finds by itself, and then crictl's configuration, which may
# name one.
#
# Without crictl, containerd comes last: Docker brings one along that does not serve Kubernetes. Read-only.

found=
for path in /run/containerd/containerd.sock /run/crio/crio.sock /run/cri-dockerd.sock; do
  [ -S "$path" ] || continue
  found=unix:///var$path
  if crictl --runtime-endpoint "$found" version > /dev/null 2>&1; then break; fi
done
printf '%s\n' "$found"
[ ! -e /etc/crictl.yaml ] || cat /etc/crictl.yaml
