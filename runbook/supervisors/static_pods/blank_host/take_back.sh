# Defines `take_back MANIFESTS DIRECTORY`, which removes the files that issue_files.sh has listed in that directory.
#
# None of them was on the host before. The hidden etcd.yaml comes first and goes last. If it is gone, or a manifest is
# in place, somebody has set the host up by hand meanwhile, and those files are theirs.
# shellcheck disable=SC2154 # find_manifest.sh sets `manifest_name`

take_back() {
  [ -e "$2/created" ] || return 0
  ours=$1/.etcd.yaml.removed
  for file in etcd.yaml kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml; do
    find_manifest "$1" "$file" ""
    [ ! -e "$1/$manifest_name" ] || rm -f -- "$ours"
  done
  while IFS= read -r file; do
    rm -f -- "$file.part"
    case $file in
      "$ours") ;;
      "$1"/.*.removed) rm -f -- "$file" ;;
      *) [ ! -e "$ours" ] || rm -rf -- "$file" ;;
    esac
    [ ! -d "${file%/*}" ] || sync -d -- "${file%/*}"
  done < "$2/created"
  rm -f -- "$ours"
  [ ! -d "$1" ] || sync -d -- "$1"
  rm -f -- "$2/created"
}
