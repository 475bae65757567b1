# Prints how this host is set up: its identity, the kubelet's manifest directory, its kubeconfig, and etcd's tools.
#
# Arguments: signs, joined by |; the default manifests directory; the kubelet's staticPodPath, if known; then FILE=PATH
# for each known volume of a stray manifest. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest
: from find_places.sh find_places
: from k3s_server.sh of_rke2
: from kubeconfig.sh in_kubeadms_layout
: from kubelet_settings.sh config_text kubelet_config kubelet_flag read_process read_unit
: from must.sh must
: from only_etcd_manifest.sh only_etcd_manifest

set -u
export LC_ALL=C
say() {
  said_key=$1
  said_value=$2
  case $said_value in *[[:cntrl:]]*) said_value=$(printf %s "$said_value" | tr '\n\t' '  ') ;; esac
  printf '%s %.1000s\n' "$said_key" "$said_value"
}
first_line() { line=''; read -r line 2> /dev/null < "$1"; printf %s "$line"; }
signs=$1 dir=$2 configured=${3-}
say uid "$(id -u)"
say machine-id "$(first_line /etc/machine-id)"
say boot "$(first_line /proc/sys/kernel/random/boot_id)"
say machine "$(uname -m)"
# Only the keys that sshd uses: an image may have others that are the same on every host.
PATH=$PATH:/usr/sbin:/sbin timeout 3 sshd -T -C user=root,host=localhost,addr=127.0.0.1 2> /dev/null |
  while read -r setting f; do
    [ "$setting" = hostkey ] && [ -r "$f.pub" ] || continue
    read -r kind key _ < "$f.pub"
    say host-key "$kind $key"
  done
read_process || read_unit
conf=$(kubelet_config) path=$(kubelet_flag pod-manifest-path)
if [ -r "$conf" ] && { head -c 262144 -- "$conf" > /dev/null 2>&1 || [ $? != 1 ]; }; then
  say config "$conf"
  [ -n "$path" ] || printf 'config-text %s\n' "$(config_text "$conf")"
  path=${path:-$configured}
fi
case $path in /*) of_rke2 "$path" || dir=${path%/} ;; esac
say manifests "$dir"
for f in /etc/kubernetes/admin.conf /etc/kubernetes/super-admin.conf /root/.kube/config /root/admin.kubeconfig; do
  [ -r "$f" ] || continue
  say kubeconfig "$f"
  name=$(in_kubeadms_layout "$f") && name=${name##*|} ||
    name=$(kubectl config view --kubeconfig "$f" -o 'jsonpath={.clusters[0].name}' 2> /dev/null)
  say cluster "$name"
  break
done
# Beside an external etcd, the kubelet has no API server, and the host has none of Kubernetes' certificates.
[ -e /etc/kubernetes/kubelet.conf ] || [ -e /etc/kubernetes/pki/ca.crt ] || say standalone yes
for tool in etcdctl etcdutl; do
  at=$(command -v "$tool" 2> /dev/null)
  if [ -n "$at" ]; then
    at=$tool
  else
    for d in /usr/local/bin /opt/bin /opt/etcd /opt/etcd/bin /opt/kube/bin; do
      if [ -z "$at" ] && [ -x "$d/$tool" ]; then at=$d/$tool; fi
    done
  fi
  [ -n "$at" ] || continue
  say tool "$tool $at"
done
# After `kubeadm reset`, no volume of an old manifest has a file: neither data nor certificates.
left_over() {
  old_manifest=$1
  volumes=$(for pair in "$@"; do
    [ "${pair#"$old_manifest="}" = "$pair" ] || printf '%s\n' "${pair#"$old_manifest="}"
  done)
  [ -n "$volumes" ] && [ -z "$(printf '%s\n' "$volumes" | while IFS= read -r volume; do
    LC_ALL=C find -H "$volume" ! -type d 2>&1 | must grep -v 'No such file' | must head -n 1
  done)" ]
}
find_manifest "$dir" etcd.yaml ""
if [ ! -e "$dir/$manifest_name" ] && [ ! -e "$dir/.$manifest_name.fenced" ]; then
  IFS='|'
  for sign in $signs; do if [ -e "$sign" ]; then say sign "$sign"; fi; done
  unset IFS
  [ ! -d /var/lib/etcd/member ] || say data yes
  for service in etcd k3s rke2-server; do
    say service "$service $(timeout 3 systemctl is-active "$service" 2>&1 | head -n 1)"
  done
  {
    for top in /etc/kubernetes/ /tmp/ /root/; do find_places "${top%/}" "$top*"; done |
      while IFS= read -r place; do
        case $place in /*) printf '%s\n' "$place/etcd.yaml" ;; *) printf '%s\n' "$place" ;; esac
      done
    printf '%s\n' "$(only_etcd_manifest /etc/kubernetes)"
  } | while IFS= read -r f; do
    case $f in 'slow '*) say slow "${f#* }"; continue ;; esac
    [ -f "$f" ] && [ ! -L "$f" ] || continue
    # only a file that nobody but root can write
    case $(stat -c '%u %A' -- "$f") in "0 -"????[!w]??[!w]*) ;; *) continue ;; esac
    left_over "$f" "$@" && continue
    say stray "$f"
    printf 'stray-text %s\n' "$(head -c 1048576 -- "$f" | base64 -w 0)"
    break
  done
  # Only systemd itself can say what its units are. The next question does that.
  [ ! -d /run/systemd/system ] || say units yes
fi
echo end
