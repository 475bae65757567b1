# Signs each of this host's certificates again, with the same issuer, names and key, and keeps the old files.
#
# Arguments: the three directories of renewable.sh, the directory for the old files, a file to create if the kubelet's
# certificate is new, a file that lists the keys in etcd's settings if one may be made.
#
# The key stays, so one rename renews a certificate. etcd reads both files for each new connection: with a new key, a
# crash between the two would cut the member off. Only a key of etcd that is lost is made anew: the settings name it,
# or it is the health check's. It gets its name last, so a repetition makes another one.
: from commit_file.sh commit_file
: from kubeconfig.sh in_kubeconfig
: from renewable.sh certificate_files certificate_in is_pem key_of of_kubelet renewed signer_of with_certificate
: from replace_file.sh keep_in
: for renewable.sh "${configs-}" "${pki-}"

set -eu
umask 077
of_etcd=$1 pki=$2 configs=$3 old=$4 kubelet=$5 settings=${6:-}
is_lost() {
  key_file=$1
  [ -n "$settings" ] && [ "${key_file%/*}" = "$of_etcd" ] && [ "${key_file##*.}" = key ] && [ ! -e "$key_file" ] ||
    return 1
  [ "${key_file##*/}" = healthcheck-client.key ] || grep -qxF -- "$key_file" "$settings"
}
# Arguments: a certificate, a file. Writes FILE.part, and reads the certificate back from it.
write_beside() {
  new_certificate=$1
  certificate_file=$2
  cp -a -- "$certificate_file" "$certificate_file.part" || return 1
  if is_pem "$certificate_file"; then
    with_certificate "$new_certificate" "$certificate_file" > "$certificate_file.part" || return 1
  else
    with_certificate "$new_certificate" "$certificate_file" > "$old/certificate.part" || return 1
    rm -f -- "$certificate_file.part.lock" # of a kubectl that was killed
    kubectl config set-credentials --kubeconfig "$certificate_file.part" --client-certificate "$old/certificate.part" \
      --embed-certs -- "$(in_kubeconfig "$certificate_file" '.users[0].name')" > /dev/null 2>&1 || return 1
  fi
  [ "$(certificate_in "$certificate_file.part")" = "$new_certificate" ]
}
mkdir -p -- "$old"
files=$(certificate_files) kubelets=$(of_kubelet)
[ -n "$files" ] || exit 0 # a repetition, if only due ones are renewed here
while IFS= read -r file; do
  real=$(readlink -f -- "$file")
  was=$(certificate_in "$real")
  ca=$(signer_of "$was") || { echo "no CA on this host has signed $file" >&2; exit 1; }
  key=$(key_of "$file") public=
  if is_lost "$key"; then
    openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out "$key.part" 2> /dev/null
    public=$(openssl pkey -pubout -in "$key.part")
  fi
  new=$(renewed "$was" "$ca" "$public") || { echo "cannot renew $file: $new" >&2; exit 1; }
  keep_in "$old" "$real"
  if [ "$file" = "$kubelets" ]; then touch -- "$kubelet"; sync -d -- "${kubelet%/*}"; fi
  write_beside "$new" "$real" || { rm -f -- "$real.part"; echo "cannot write the new $file" >&2; exit 1; }
  commit_file "$real.part" "$real"
  if [ -n "$public" ]; then
    chown --reference="$real" -- "$key.part"
    commit_file "$key.part" "$key"
  fi
done << EOF
$files
EOF
