# Arguments: an endpoint, another one, a file for the kubeconfig as it was or "". If the kubelet uses the first, makes
# it use the second.

set -eu
[ -e /etc/kubernetes/kubelet.conf ] || [ -n "$3" ] || exit 0
file=$(readlink -e /etc/kubernetes/kubelet.conf) || { echo "there is no /etc/kubernetes/kubelet.conf" >&2; exit 1; }
old=$(printf %s "$1" | sed 's/[].[]/\\&/g')
if grep -q "^ *server: https://$old\$" "$file"; then
  if [ -n "$3" ] && [ ! -e "$3" ]; then
    cp -a -- "$file" "$3.part"
    sync -d -- "$3.part"
    mv -T -- "$3.part" "$3"
    sync -d -- "${3%/*}"
  fi
  cp -a -- "$file" "$file.part"
  sed "s|^\( *server: https://\)$old\$|\1$2|" "$file" > "$file.part"
  sync -d -- "$file.part"
  mv -T -- "$file.part" "$file"
  sync -d -- "${file%/*}"
fi
