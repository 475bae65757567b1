# Prints an etcd member's status, as an HTTP response of etcd's JSON gateway.
#
# Arguments: etcd's HOST:PORT, CA, certificate, key. This needs no etcdctl, which kubeadm does not install.

set -u
address=$1
ca=$2
certificate=$3
key=$4
printf 'POST /v3/maintenance/status HTTP/1.0\r\nHost: %s\r\nContent-Length: 2\r\n\r\n{}' "$address" |
  openssl s_client -quiet -verify_quiet -verify_return_error -connect "$address" -CAfile "$ca" -cert "$certificate" \
    -key "$key"
