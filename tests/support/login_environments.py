"""Login environments as other people set them up."""

PKI = "/etc/kubernetes/pki/etcd"

LOGIN = f"""
echo 'Welcome to this host.'
echo 'On standard error too.' >&2
shopt -s expand_aliases
alias env='echo aliased' sudo='echo aliased'
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_WRITE_OUT=table ETCDCTL_USER=root:secret
export ETCDCTL_CACERT={PKI}/ca.crt ETCDCTL_CERT={PKI}/server.crt ETCDCTL_KEY={PKI}/server.key
export ETCDCTL_DIAL_TIMEOUT=1ms ETCDCTL_COMMAND_TIMEOUT=1ms ETCDUTL_WRITE_OUT=table
export ETCD_NAME=other ETCD_DATA_DIR=/nowhere ETCD_INITIAL_CLUSTER_TOKEN=other
export KUBECONFIG=/nowhere KUBECTL_KUBERC=true KUBERC=on KUBERNETES_MASTER=https://192.0.2.1 POD_NAMESPACE=nowhere
export HTTPS_PROXY=http://192.0.2.1:3128 https_proxy=http://192.0.2.1:3128 ALL_PROXY=http://192.0.2.1:3128 NO_PROXY=
export CONTAINER_RUNTIME_ENDPOINT=unix:///nowhere.sock IMAGE_SERVICE_ENDPOINT=unix:///nowhere.sock
export CRI_CONFIG_FILE=/nowhere.yaml DEBUG=1
export GODEBUG=netdns=go+9,http2debug=2 GOGC=1 GRPC_GO_LOG_SEVERITY_LEVEL=info GRPC_GO_LOG_VERBOSITY_LEVEL=99
export SSL_CERT_FILE=/nowhere SSLKEYLOGFILE=/nowhere OPENSSL_CONF=/nowhere
export BASH_ENV=/root/.bashrc ENV=/root/.bashrc CDPATH=/tmp IFS=/ POSIXLY_CORRECT=1 GREP_OPTIONS=-v TAR_OPTIONS=-v
export LANG=de_DE.UTF-8 LC_ALL=de_DE.UTF-8 TZ=Asia/Tokyo TMPDIR=/nowhere LS_BLOCK_SIZE=1 BLOCK_SIZE=1 TIME_STYLE=iso
timeout() {{ echo a function; }}; export -f timeout
etcdctl() {{ echo a function; }}; export -f etcdctl
export PATH=.:tools:$PATH::
"""
"""What public guides tell people to write into root's ~/.bashrc, and what else could reach the tools."""
