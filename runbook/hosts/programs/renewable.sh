# Defines functions that read, verify and sign again the certificates that kubeadm issues, and those that Kubespray
# issues for etcd.
#
# They need those of kubeconfig.sh, and `of_kubeadm`, which prints kubeadm's files. The script that follows sets
# `of_etcd`, `pki` and `configs`, the three directories. Read-only, and the same with OpenSSL 1.1.1 to 3.6.
: from callers "${configs-}" "${of_etcd-}" "${pki-}"
: from kubeconfig.sh certificate_file_of embedded_certificate
: from must.sh must

# A kubelet that rotates its certificate has it in a file of its own. Before the first rotation, its kubeconfig has it.
of_kubelet() { certificate_file_of "$configs/kubelet.conf"; }
# Prints the files that exist and have a certificate. Some count only if they are due within 30 days: the kubelet renews
# its own, Kubespray's last for a century, and an external etcd has its CA's key on one host at most.
certificate_files() {
  of_kubeadm | while IFS= read -r file; do
    case $file in
      "$of_etcd"/*.crt | */apiserver-etcd-client.crt)
        if [ -e "$of_etcd/ca.key" ] || [ ! -e "$(key_of "$file")" ]; then if_any "$file"; else if_due "$file"; fi ;;
      *) if_any "$file" ;;
    esac
  done
  for file in "$of_etcd"/member-*.pem "$of_etcd"/admin-*.pem "$of_etcd"/node-*.pem "$(of_kubelet)"; do
    if_due "$file"
  done
}
if_any() { [ -z "$(certificate_in "$1")" ] || printf '%s\n' "$1"; }
if_due() { [ -z "$(certificate_in "$1")" ] || lasts "$1" 2592000 || printf '%s\n' "$1"; }
is_pem() { must grep -q '^-----BEGIN' -- "$1"; }
pem_in() { if is_pem "$1"; then must cat -- "$1"; else embedded_certificate "$1" | must base64 -d; fi; }
certificate_in() {
  certificate_holder=$1
  [ -f "$certificate_holder" ] || return 0
  pem_in "$certificate_holder" | must sed -n '1,/^-----END CERTIFICATE/{/^-----BEGIN CERTIFICATE/,/^-----END/p;}'
}
lasts() {
  lasting_file=$1
  lasting_seconds=$2
  left=$(seconds_left "$(certificate_in "$lasting_file")") && [ "$left" -gt "$lasting_seconds" ]
}
key_of() { case $1 in *.pem) printf '%s\n' "${1%.pem}-key.pem" ;; *) printf '%s\n' "${1%.crt}.key" ;; esac; }

# Loading the host's trust store would take four fifths of each call, and nothing here needs it.
openssl_x509() { SSL_CERT_FILE=/dev/null openssl x509 "$@" 2> /dev/null; }

# The first argument of the functions below is the text of a certificate.
x509() { printf '%s\n' "$1" | { shift; openssl_x509 "$@"; }; }
# The date is compared here, because OpenSSL 3.6.0 answers every -checkend with 0.
end_of() { end=$(x509 "$1" -noout -enddate) && LC_ALL=C date -u -d "${end#*=}" +%s; }
seconds_left() { end=$(end_of "$1") && echo $(( end - $(date +%s) )); }
# Argument: a CA's file. Fails, and prints why, if the CA is not valid yet: then nobody accepts what it signs.
has_begun() {
  begun_ca=$1
  start=$(x509 "$(certificate_in "$begun_ca")" -noout -startdate) && start=$(LC_ALL=C date -u -d "${start#*=}" +%s) ||
    return 0
  [ "$start" -gt "$(date +%s)" ] || return 0
  echo "$begun_ca is not valid before $(date -u -d "@$start" '+%F %T') UTC: wait for that time, or correct the host's clock"
  return 1
}
public_key() { x509 "$1" -noout -pubkey; }
USES=subjectAltName,keyUsage,extendedKeyUsage,basicConstraints
identity() { x509 "$1" -noout -subject -issuer -ext "$USES"; }
# Only -trusted keeps OpenSSL from the host's trust store. Of a CA's file, only the first certificate signs.
is_signed_by() {
  signed_text=$1
  signing_ca=$2
  [ -f "$signing_ca" ] || return 1
  printf '%s\n' "$signed_text" | openssl verify -no_check_time -partial_chain -trusted /dev/fd/3 > /dev/null 2>&1 3<< CA
$(certificate_in "$signing_ca")
CA
}
# Prints the file of the CA that has signed the certificate. So nothing is signed that it had not signed.
signer_of() {
  issued_text=$1
  for ca in "$of_etcd/ca.crt" "$of_etcd/ca.pem" "$pki/ca.crt" "$pki/front-proxy-ca.crt"; do
    if is_signed_by "$issued_text" "$ca"; then
      printf '%s\n' "$ca"
      return 0
    fi
  done
  return 1
}
# Further arguments: its CA's file, and a new public key if it gets one. Prints the certificate, signed again for a year,
# or for as long as it had left. If the result could not take its place, prints the reason instead, and fails.
renewed() {
  former_text=$1
  renewing_ca=$2
  new_public_key=${3-}
  has_begun "$renewing_ca" || return 1
  days=$(( $(seconds_left "$former_text" || echo 0) / 86400 + 1 ))
  for_key=${new_public_key:-$(public_key "$former_text")}
  [ "$days" -gt 365 ] || days=365
  if ! made=$(signed_again "$former_text" "$renewing_ca" "$for_key" "$days"); then
    echo "openssl cannot sign it with $(key_of "$renewing_ca")"
  elif ! is_signed_by "$made" "$renewing_ca" || [ "$(identity "$made")" != "$(identity "$former_text")" ]; then
    echo "openssl would change its issuer, its names or its usages"
  elif [ "$(public_key "$made")" != "$for_key" ]; then
    echo "openssl would change its key"
  elif new_end=$(end_of "$made") && [ "$new_end" -ge "$(end_of "$former_text")" ] &&
    [ "$new_end" -gt "$(date +%s)" ]; then
    printf '%s\n' "$made"
    return 0
  else
    echo "openssl would let it expire too early"
  fi
  return 1
}
# Further arguments: the CA's file, the public key, days, and perhaps more names, as in `IP:10.0.0.1,DNS:api`.
#
# OpenSSL 1.1.1 and 3.0 cannot sign a certificate that has an issuer. So it becomes a request, with the CA's key in place
# of its own private key, and its public key and its extensions are given again.
signed_again() {
  again_text=$1
  again_ca=$2
  again_key=$3
  again_days=$4
  again_names=${5-}
  signs=$(key_of "$again_ca")
  x509 "$again_text" -signkey "$signs" | openssl_x509 -x509toreq -signkey "$signs" | sed -n '/^-----BEGIN/,$p' |
    openssl_x509 -req -CA "$again_ca" -CAkey "$signs" -set_serial "0x$(openssl rand -hex 8)" -days "$again_days" \
      -sha256 -force_pubkey /dev/fd/3 -extfile /dev/fd/4 3<< KEY 4<< EXTENSIONS
$again_key
KEY
authorityKeyIdentifier=keyid
$(extensions "$again_text" | sed "/^subjectAltName/s/\$/${again_names:+,$again_names}/")
EXTENSIONS
}
extensions() {
  x509 "$1" -noout -ext "$USES" |
    sed -n '/^X509v3/{N;s/^X509v3 //;s/: *critical *\n */=critical,/;s/: *\n */=/;s/IP Address:/IP:/g;p;}' |
    sed 's/^Subject Alternative Name/subjectAltName/;s/^Key Usage/keyUsage/;s/^Extended Key Usage/extendedKeyUsage/' |
    sed 's/^Basic Constraints/basicConstraints/'
}
# Arguments: a certificate, a file. Prints the file's PEM text with that certificate first; a chain or a key stays.
with_certificate() {
  first_text=$1
  pem_file=$2
  printf '%s\n' "$first_text"
  pem_in "$pem_file" | must sed '0,/^-----END CERTIFICATE/{/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/d;}'
}
