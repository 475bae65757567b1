# Puts the donor's files in place on a blank host, and lets kubeadm issue the certificates and kubeconfigs.
#
# Further arguments: the file of `Newcomer.pack`, a directory for this step. The manifests stay hidden, as after a
# removal, so nothing starts. kubeadm cannot continue what it has half written, so each try begins afresh.
: from blank_host.sh "${configs-}" "${manifests-}" "${of_etcd-}" "${pki-}" is_blank issued_files
: from commit_file.sh commit_file
: from take_back.sh take_back

set -eu
pack=$1 work=$2
take_back "$manifests" "$work"
is_blank || { rm -rf -- "$pack" "$work"; exit 0; }
mkdir -p -m 700 -- "$work"
target() {
  target_kind=$1
  target_path=$2
  case $target_kind in
    manifest) printf '%s\n' "$manifests/.$target_path.removed" ;;
    config) printf '%s\n' "$work/$target_path" ;;
    *) printf '%s\n' "$target_path" ;;
  esac
}
{
  issued_files
  printf '%s\n' "$configs/super-admin.conf"
  while read -r kind data path; do
    [ "$kind" = config ] || [ "$kind" = directory ] || target "$kind" "$path"
    [ "$kind" != equal ] || [ ! -e "$path" ] || [ ":$(base64 -w 0 < "$path")" = "$data" ] ||
      { echo "$path differs from the file on the serving member; correct it, or move it away" >&2; exit 1; }
  done < "$pack"
  printf '/var/lib/kubelet/%s\n' config.yaml instance-config.yaml kubeadm-flags.env pki
} > "$work/wanted"
while IFS= read -r file; do
  [ -e "$file" ] || printf '%s\n' "$file"
done < "$work/wanted" > "$work/created.part"
commit_file "$work/created.part" "$work/created"
sync -d -- "${work%/*}"
while read -r kind data path; do
  file=$(target "$kind" "$path")
  [ "$kind" = config ] || [ ! -e "$file" ] || continue
  if [ "$kind" = directory ]; then
    [ -L "$file" ] || (umask 022 && mkdir -p -- "$file")
    continue
  fi
  (umask 022 && mkdir -p -- "${file%/*}")
  (umask 077 && printf %s "${data#:}" | base64 -d > "$file.part")
  # On the donor, a directory may be all that protects a file.
  case $file in "$pki"/*.crt | "$of_etcd"/*.crt) chmod 644 -- "$file.part" ;; esac
  case $kind in 644 | 7??) chmod "$kind" -- "$file.part" ;; esac
  commit_file "$file.part" "$file"
done < "$pack"
kubeadm init phase certs all --config "$work/kubeadm.yaml"
more=
[ ! -e "$work/super-admin" ] || more=super-admin
for name in admin kubelet controller-manager scheduler $more; do
  kubeadm init phase kubeconfig "$name" --config "$work/kubeadm.yaml"
done
rm -f -- "$pack"
while IFS= read -r file; do
  [ ! -e "$file" ] || sync -d -- "$file" "${file%/*}"
done < "$work/created"
sync -d -- "$pki" "$configs"
touch -- "$work/done"
sync -d -- "$work"
