# Prints what may explain a missing or failing static pod: changes to its manifest, stray copies, and its processes.
#
# Arguments: the manifests directory, `search` to look for files elsewhere or "", then components. Read-only. Prints:
#   changed NAME TIME            when its manifest was last written or moved
#   lookalike NAME PATH          a file elsewhere with a name like its manifest's
#   slow PATH                    a place for such files that did not answer
#   process NAME STATE WORDS     a process of that name in the host's network, with its command line in base64
#   backup DIRECTORY             the manifests that `kubeadm upgrade` has saved, oldest first
#   left DIRECTORY               the new manifests of its last run, if that has changed only etcd
: from find_manifest.sh "${manifest_name-}" find_manifest
: from find_places.sh find_places

directory=$1
search=$2
shift 2
name_lookalikes() {
  for file; do
    case $file in "$directory/$name"* | *.sw?) continue ;; esac
    [ ! -f "$file" ] || find "$file" -uid 0 -printf "lookalike $name %p\n"
  done
}
[ -z "$search" ] || elsewhere=$(find_places /root '/root/*' /tmp '/tmp/*')
[ -z "$search" ] || printf '%s\n' "$elsewhere" | while IFS= read -r place; do
  case $place in 'slow '*) printf '%s\n' "$place" ;; esac
done
for name; do
  find_manifest "$directory" "$name.yaml" ""
  stat -L -c "changed $name %Z" -- "$directory/$manifest_name" 2> /dev/null
  [ -n "$search" ] || continue
  name_lookalikes "$directory/.$name".y*ml* "$directory/.$manifest_name.removed" "$directory"/*/"$name".y*ml* \
    "${directory%/*}/$name".y*ml* "${directory%/*}"/*/"$name".y*ml*
  printf '%s\n' "$elsewhere" | while IFS= read -r place; do
    case $place in /*) name_lookalikes "$place/$name".y*ml* ;; esac
  done
done
for process in /proc/[0-9]*; do
  { read -r _ short state _ < "$process/stat"; } 2> /dev/null || continue
  # Linux keeps 15 characters of a name.
  case $short in
    '(etcd)' | '(kube-apiserver)' | '(kube-scheduler)') name=${short#?} name=${name%?} ;;
    '(kube-controller)') name=kube-controller-manager ;;
    *) continue ;;
  esac
  # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
  [ ! "$process/ns/net" -ef /proc/self/ns/net ] || echo "process $name $state $(base64 -w 0 "$process/cmdline")"
done 2> /dev/null
for saved in "${directory%/*}"/tmp/kubeadm-backup-manifests-*; do [ ! -d "$saved" ] || echo "backup $saved"; done
if [ -f "$saved/etcd.yaml" ] && [ ! -e "$saved/kube-apiserver.yaml" ]; then
  for new in "${directory%/*}"/tmp/kubeadm-upgraded-manifests*/kube-apiserver.yaml; do
    [ ! -f "$new" ] || cmp -s -- "$new" "$directory/kube-apiserver.yaml" || echo "left ${new%/*}"
  done
fi
