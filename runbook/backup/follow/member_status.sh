# Prints an etcd member's status, as an HTTP response of etcd's JSON gateway.
#
# Arguments: etcd's HOST:PORT, CA, certificate, key. This needs no etcdctl, which kubeadm does not install.

set -u
printf 'POST /v3/maintenance/status HTTP/1.0\r\nHost: %s\r\nContent-Length: 2\r\n\r\n{}' "$1" |
  openssl s_client -quiet -verify_quiet -verify_return_error -connect "$1" -CAfile "$2" -cert "$3" -key "$4"
