# Functions for the certificates that kubeadm issues, and for Kubespray's of etcd. The script that follows sets
# `of_etcd`, `pki` and `configs`, the three directories. Read-only.
# shellcheck disable=SC2154

# A kubelet that rotates its certificate has it in a file of its own. Before the first rotation, its kubeconfig has it.
of_kubelet() {
  [ -f "$configs/kubelet.conf" ] || return 0
  file=$(sed -n 's/^ *client-certificate: *//p' "$configs/kubelet.conf" | head -n 1)
  printf '%s\n' "${file:-$configs/kubelet.conf}"
}
# Prints the files that exist and have a certificate. Some count only if they are due within 30 days: the kubelet renews
# its own, Kubespray's last for a century, and an external etcd has its CA's key on one host at most.
certificate_files() {
  for file in "$of_etcd/server.crt" "$of_etcd/peer.crt" "$of_etcd/healthcheck-client.crt" \
    "$pki/apiserver-etcd-client.crt"; do
    if [ -e "$of_etcd/ca.key" ] || [ ! -e "$(key_of "$file")" ]; then if_any "$file"; else if_due "$file"; fi
  done
  for file in "$pki/apiserver.crt" "$pki/apiserver-kubelet-client.crt" "$pki/front-proxy-client.crt" \
    "$configs/admin.conf" "$configs/super-admin.conf" "$configs/controller-manager.conf" "$configs/scheduler.conf"; do
    if_any "$file"
  done
  for file in "$of_etcd"/member-*.pem "$of_etcd"/admin-*.pem "$of_etcd"/node-*.pem "$(of_kubelet)"; do
    if_due "$file"
  done
}
if_any() { [ -z "$(certificate_in "$1")" ] || printf '%s\n' "$1"; }
if_due() { [ -z "$(certificate_in "$1")" ] || lasts "$1" 2592000 || printf '%s\n' "$1"; }
certificate_in() {
  [ -f "$1" ] || return 0
  case $1 in
    *.conf) sed -n 's/^ *client-certificate-data: *//p' "$1" | head -n 1 | base64 -d ;;
    *) cat -- "$1" ;;
  esac | sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/{p;/^-----END/q;}'
}
lasts() { certificate_in "$1" | openssl x509 -noout -checkend "$2" > /dev/null 2>&1; }
key_of() { case $1 in *.pem) printf '%s\n' "${1%.pem}-key.pem" ;; *) printf '%s\n' "${1%.crt}.key" ;; esac; }
# Prints the certificate of the CA that has signed a file's certificate. So nothing is signed that it had not signed.
signer_of() {
  for ca in "$of_etcd/ca.crt" "$of_etcd/ca.pem" "$pki/ca.crt" "$pki/front-proxy-ca.crt"; do
    if certificate_in "$1" | openssl verify -no_check_time -partial_chain -no-CApath -CAfile "$ca" > /dev/null 2>&1; then
      printf '%s\n' "$ca"
      return 0
    fi
  done
  return 1
}
# Arguments: a file, its CA's certificate, and a new public key if it gets one. Prints its certificate, signed again
# for a year from now.
#
# OpenSSL 1.1.1 and 3.0 cannot sign a certificate that has an issuer. So it becomes a request, with the CA's key in place
# of its own private key, and its public key and its extensions are given again.
signed_again() {
  signs=$(key_of "$2")
  certificate_in "$1" | openssl x509 -signkey "$signs" 2> /dev/null |
    openssl x509 -x509toreq -signkey "$signs" 2> /dev/null | sed -n '/^-----BEGIN/,$p' |
    openssl x509 -req -CA "$2" -CAkey "$signs" -set_serial "0x$(openssl rand -hex 8)" -days 365 -sha256 \
      -force_pubkey /dev/fd/3 -extfile /dev/fd/4 3<< KEY 4<< EXTENSIONS
${3:-$(public_key_in "$1")}
KEY
authorityKeyIdentifier=keyid
$(extensions_in "$1")
EXTENSIONS
}
public_key_in() { certificate_in "$1" | openssl x509 -noout -pubkey; }
extensions_in() {
  certificate_in "$1" | openssl x509 -noout -ext subjectAltName,keyUsage,extendedKeyUsage,basicConstraints |
    sed -n '/^X509v3/{N;s/^X509v3 //;s/: *critical *\n */=critical,/;s/: *\n */=/;s/IP Address:/IP:/g;p;}' |
    sed 's/^Subject Alternative Name/subjectAltName/;s/^Key Usage/keyUsage/;s/^Extended Key Usage/extendedKeyUsage/' |
    sed 's/^Basic Constraints/basicConstraints/'
}
