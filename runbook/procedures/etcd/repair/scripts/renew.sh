# Arguments: the three directories of renewable.sh, the directory for the old files, a file to create if the kubelet's
# certificate is new, the file with etcd's settings if a key may be made. Signs each certificate again for a year, with
# its names and its key.
#
# The key stays, so one rename renews a certificate. etcd reads both files for each new connection: with a new key, a
# crash between the two would cut the member off. Only a key of etcd that is lost is made anew: the settings name it,
# or it is the health check's. It gets its name last, so a repetition makes another one.
# shellcheck disable=SC2034 # renewable.sh reads the variables

set -eu
umask 077
of_etcd=$1 pki=$2 configs=$3 old=$4 kubelet=$5 settings=${6:-}
is_lost() {
  [ -n "$settings" ] && [ "${1%/*}" = "$of_etcd" ] && [ "${1##*.}" = key ] && [ ! -e "$1" ] || return 1
  [ "${1##*/}" = healthcheck-client.key ] || grep -qF -- "$1" "$settings"
}
mkdir -p -- "$old"
files=$(certificate_files)
[ -n "$files" ] || exit 0 # a repetition, if only due ones are renewed here
while IFS= read -r file; do
  real=$(readlink -f -- "$file")
  ca=$(signer_of "$real") || { echo "no CA on this host has signed $file" >&2; exit 1; }
  key=$(key_of "$file") public=
  if is_lost "$key"; then
    openssl genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048 -out "$key.part" 2> /dev/null
    sync -d -- "$key.part"
    public=$(openssl pkey -pubout -in "$key.part")
  fi
  new=$(signed_again "$real" "$ca" "$public")
  if [ ! -e "$old$real" ]; then
    mkdir -p -- "$old${real%/*}"
    cp -a -- "$real" "$old$real.part"
    sync -d -- "$old$real.part"
    mv -T -- "$old$real.part" "$old$real"
    sync -d -- "$old${real%/*}"
  fi
  if [ "$file" = "$(of_kubelet)" ]; then touch -- "$kubelet"; sync -d -- "${kubelet%/*}"; fi
  cp -a -- "$real" "$real.part"
  case $real in
    *.conf)
      data=$(printf '%s\n' "$new" | base64 -w 0)
      sed "0,/^\( *client-certificate-data:\).*/s||\1 $data|" "$real" ;;
    *)
      printf '%s\n' "$new"
      sed '0,/^-----END CERTIFICATE/{/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/d;}' "$real" ;;
  esac > "$real.part"
  sync -d -- "$real.part"
  mv -T -- "$real.part" "$real"
  sync -d -- "${real%/*}"
  if [ -n "$public" ]; then
    chown --reference="$real" -- "$key.part"
    mv -T -- "$key.part" "$key"
    sync -d -- "$of_etcd"
  fi
done << EOF
$files
EOF
