# Defines `take_back MANIFESTS DIRECTORY`, which removes the files that issue_files.sh has listed in that directory.
#
# None of them was on the host before. The hidden etcd.yaml comes first and goes last. If it is gone, or a manifest is
# in place, somebody has set the host up by hand meanwhile, and those files are theirs.
: from find_manifest.sh "${manifest_name-}" find_manifest

take_back() {
  pods_directory=$1
  issue_directory=$2
  [ -e "$issue_directory/created" ] || return 0
  ours=$pods_directory/.etcd.yaml.removed
  for file in etcd.yaml kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml; do
    find_manifest "$pods_directory" "$file" ""
    [ ! -e "$pods_directory/$manifest_name" ] || rm -f -- "$ours"
  done
  while IFS= read -r file; do
    rm -f -- "$file.part"
    case $file in
      "$ours") ;;
      "$pods_directory"/.*.removed) rm -f -- "$file" ;;
      *) [ ! -e "$ours" ] || rm -rf -- "$file" ;;
    esac
    [ ! -d "${file%/*}" ] || sync -d -- "${file%/*}"
  done < "$issue_directory/created"
  rm -f -- "$ours"
  [ ! -d "$pods_directory" ] || sync -d -- "$pods_directory"
  rm -f -- "$issue_directory/created"
}
