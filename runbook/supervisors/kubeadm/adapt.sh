# Runs on a new machine; see blank_host.sh. Further arguments: the bundle in lines as from pack_files.sh, the file to
# write for issue_files.sh, that script's directory, one for files that are in the way, this host's address, its API
# server's port, its name, the members, `true` if its Node gets the taint, then the paths that the plan lists. No other path is written.
# shellcheck disable=SC2154 # blank_host.sh sets the variables

set -eu
umask 077
given=$1 pack=$2 work=$3 kept=$4 address=$5 port=$6 node=$7 members=$8 taint=$9
shift 9
take_back "$manifests" "$work" # what an earlier try has written is not in the way
part() { sed -n "s/^$1 :\([^ ]*\) .*/\1/p" "$given" | base64 -d; }
set_aside() {
  if [ -e "$kept$1" ] || [ -L "$kept$1" ]; then
    cmp -s -- "$1" "$kept$1" || { echo "$1 is in the way again, and $kept$1 is kept already; move it away" >&2; exit 1; }
  fi
  mkdir -p -- "$kept${1%/*}"
  cp -aT -- "$1" "$kept/.part"
  sync -f -- "$kept"
  mv -T -- "$kept/.part" "$kept$1"
  sync -f -- "$kept"
  rm -f -- "$1"
}
socket=
for path in /run/containerd/containerd.sock /run/crio/crio.sock /run/cri-dockerd.sock; do
  [ -n "$socket" ] || [ ! -S "$path" ] || socket=unix:///var$path
done
rm -rf -- "$given.d"
mkdir -- "$given.d"
while read -r kind data path; do
  case $kind in
    manifest) file=$manifests/$path ;;
    [67][045][045]) file=$path ;;
    *) continue ;;
  esac
  case " $PODS " in
    *" $path "*)
      printf %s "${data#:}" | base64 -d > "$given.d/$path"
      text=$(manifests=$given.d && adapted "$path" "$(part address)" "$address" "$node" "$members")
      printf '%s\n' "$text" | line manifest "$path"
      continue ;;
  esac
  printf '%s\n' "$@" | grep -qxF -- "$file" || { echo "the plan does not list $file of the bundle" >&2; exit 1; }
  if [ -L "$file" ] || { [ -f "$file" ] && [ ":$(base64 -w 0 < "$file")" != "$data" ]; }; then set_aside "$file"; fi
  printf '%s %s %s\n' "$kind" "$data" "$path"
done < "$given" > "$pack"
kubeadm_config "$address" "$port" "$node" "$socket" "$(part cluster)" "$(part kubelet)" "$taint" |
  line config kubeadm.yaml >> "$pack"
rm -rf -- "$given" "$given.d"
