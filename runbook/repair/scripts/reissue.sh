# Issues new certificates and keys for this host with the cluster's CAs, and keeps the old files.
#
# Arguments: a directory with the donor's CAs and the list `orders` of pairs.py, the directory for the old files, etcd's
# CA. Makes all files, and only then puts them in place. OLD.trust exists if etcd's CA is among them.
# OLD.absent gets an empty file for each one that the host did not have.
# The first directory has the keys of the CAs, so it is removed in any case.
: from renewable.sh certificate_in has_begun is_signed_by key_of
: from replace_file.sh keep_in replace_file

set -eu
umask 077
work=$1 old=$2 of_etcd=$3
trap 'rm -rf -- "$work"; sync -d -- "${work%/*}"' EXIT
fail() { echo "$1" >&2; exit 1; }
rm -rf -- "$work/new" "$work/made"
while IFS=$(printf '\t') read -r kind file ca signs subject usages names; do
  new=$work/new$file
  mkdir -p -- "${new%/*}"
  if [ "$kind" = authority ]; then
    sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p' "$ca" > "$new"
    # A host that had no key of this CA gets none.
    [ ! -e "$(key_of "$file")" ] || sed -n '/^-----BEGIN.*PRIVATE KEY/,/^-----END/p' "$ca" > "$(key_of "$new")"
  else
    why=$(has_begun "$ca") || fail "the cluster's CA in $why"
    text=$(openssl x509 -in "$ca" -noout -text) # kubeadm gives all keys of a cluster the same algorithm
    curve=$(printf '%s\n' "$text" | sed -n 's/.*NIST CURVE: //p')
    bits=$(printf '%s\n' "$text" | sed -n 's/.*Public-Key: (\([0-9]*\) bit).*/\1/p')
    if [ -n "$curve" ]; then
      algorithm=EC key_option=ec_paramgen_curve:$curve
    else
      algorithm=RSA key_option=rsa_keygen_bits:${bits:-2048}
    fi
    openssl genpkey -algorithm "$algorithm" -pkeyopt "$key_option" -out "$(key_of "$new")" 2> /dev/null ||
      fail "openssl makes no key"
    printf '%s\n' basicConstraints=critical,CA:FALSE keyUsage=critical,digitalSignature,keyEncipherment \
      authorityKeyIdentifier=keyid "extendedKeyUsage=$usages" "${names:+subjectAltName=$names}" > "$work/extensions"
    said=$(openssl req -new -key "$(key_of "$new")" -subj "$subject" |
      openssl x509 -req -CA "$ca" -CAkey "$signs" -passin pass: -set_serial "0x$(openssl rand -hex 8)" -days 365 \
        -sha256 -extfile "$work/extensions" -out "$new" 2>&1) || fail "cannot issue $file: $said"
    is_signed_by "$(certificate_in "$new")" "$ca" || fail "the cluster's CA does not verify the new $file"
  fi
  printf '%s\n' "$(key_of "$file")" "$file" >> "$work/made"
done < "$work/orders"
while IFS= read -r file; do
  [ -s "$work/new$file" ] || continue
  mkdir -p -- "${file%/*}" "$old"
  real=$(readlink -f -- "$file")
  if [ -e "$real" ] && [ ! -e "$old.absent$real" ]; then
    keep_in "$old" "$real"
  else
    mkdir -p -- "$old.absent${real%/*}"
    touch -- "$old.absent$real"
    sync -d -- "$old.absent${real%/*}"
  fi
  [ "$file" != "$of_etcd" ] || { touch -- "$old.trust"; sync -d -- "${old%/*}"; }
  replace_file "$real" < "$work/new$file"
  if [ -e "$old.absent$real" ]; then
    chown --reference="${real%/*}" -- "$real"
    case $file in *.crt) chmod 644 -- "$real" ;; esac
    sync -f -- "$real"
  fi
done < "$work/made"
