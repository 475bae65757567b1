# Keeps a copy of the etcd server in the run's directory, because a rollback needs one to read the old data.
#
# Arguments: destination, the plan's etcd or "", series ("3.5") or "" for any. Copies the first suitable server: from
# the plan, the running etcd, its image, or PATH. Each is started once, for its version. While a run prepares, only the
# plan's etcd will do, if it names one; once a series is known, another server is better than none. The version is saved
# last, so it marks a complete copy.
#
# The last argument is the kubelet's directory, for find_tool.sh: on a fenced host, only the manifest names the image.
: from commit_file.sh commit_file
: from find_tool.sh "${space-}" "${tool-}" in_image is_static read_image unopened
: for find_tool.sh "${manifests-}"

set -u
to=$1
own=$2
series=$3
manifests=$4
fits() {
  version_file=$1
  read -r _ _ version < "$version_file" || return 1
  [ -n "$version" ] || return 1
  [ -z "$series" ] || case $version in "$series".*) ;; *) return 1 ;; esac
}
if [ -e "$to.version" ] && fits "$to.version"; then exit 0; fi
unmount() {
  for old in "$to".image*; do
    [ -d "$old" ] || continue
    ctr -n "$space" images unmount --rm "$old" > /dev/null 2>&1
    rmdir -- "$old"
  done
}
refused=
keep() {
  kept_origin=$1
  chmod 700 -- "$to.part"
  if [ ! -x "$to.part" ]; then
    rm -f -- "$to.part"
    echo "etcd cannot run in ${to%/*}: mount that file system without noexec" >&2
    exit 1
  fi
  env -i "$to.part" --version < /dev/null > "$to.version.part" || :
  grep -q "^etcd Version: " "$to.version.part" || : > "$to.version.part"
  if ! fits "$to.version.part"; then
    refused="$refused; from $kept_origin: $(head -n 1 "$to.version.part" | grep . || echo 'no etcd server')"
    rm -f -- "$to.part" "$to.version.part"
    return
  fi
  rm -f -- "$to.version"
  commit_file "$to.part" "$to" && commit_file "$to.version.part" "$to.version" || exit 1
  exit 0
}
from_image() {
  mounted_image=$1
  [ -n "$space" ] && command -v ctr > /dev/null || return 0
  # containerd 2.3 refuses a target that it has used before.
  target=$to.image.$(cut -c 1-8 /proc/sys/kernel/random/uuid)
  mkdir -p -m 700 -- "$target"
  found=
  if ctr -n "$space" images mount "$mounted_image" "$target" > /dev/null; then
    if cp -- "$target/usr/local/bin/etcd" "$to.part"; then found=yes; fi
  fi
  unmount
  if [ -n "$found" ]; then keep "the image $mounted_image"; fi
}
trap unmount EXIT
trap 'exit 143' HUP INT TERM
unmount
rm -f -- "$to.part" "$to.version.part"
if [ -n "$own" ]; then
  path=$(command -v -- "$own")
  if [ -n "$path" ] && cp -L -- "$path" "$to.part"; then keep "$own"; fi
fi
if [ -z "$own" ] || [ -n "$series" ]; then
  for id in $(crictl ps -q --state Running --label io.kubernetes.pod.namespace=kube-system \
    --label io.kubernetes.container.name=etcd); do
    is_static "$id" || continue
    pid=$(crictl inspect --output go-template --template '{{.info.pid}}' "$id")
    if cp -L -- "/proc/$pid/exe" "$to.part"; then keep "the running etcd"; fi
  done
  if path=$(read_image && in_image etcd && echo "$tool") && cp -- "$path" "$to.part"; then keep "etcd's image"; fi
  image=
  for id in $(crictl ps -a -q --label io.kubernetes.pod.namespace=kube-system \
    --label io.kubernetes.container.name=etcd); do
    is_static "$id" || continue
    image=$(crictl inspect --output go-template --template '{{.status.image.image}}' "$id")
    from_image "$image"
  done
  tried=$image
  if image=$(read_image && unopened && echo "$image") && [ "$image" != "$tried" ]; then from_image "$image"; fi
  path=$(command -v etcd)
  if [ -n "$path" ] && cp -L -- "$path" "$to.part"; then keep "$path"; fi
fi
rm -f -- "$to.part"
if [ -e "$to.version" ]; then refused="$refused; kept: $(cat -- "$to.version" | head -n 1)"; fi
echo "no etcd server${series:+ of version $series} was found on this host${refused:+ ($(echo "$refused" | cut -c 3-))}\
; a rollback needs one on PATH there" >&2
exit 1
