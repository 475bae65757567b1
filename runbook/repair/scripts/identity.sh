# Defines `identify ETCDCTL...`, which reads the namespace kube-system from etcd, because that tells clusters apart.
#
# It sets `key` to the namespace's key, and `identity` to etcd's answer for it. No quorum is needed. Only with another
# --etcd-prefix are all keys listed. Read-only.
: from must.sh must

set -u
identify() {
  key=/registry/namespaces/kube-system
  identity=$("$@" get "$key" --consistency=s -w json) || return 1
  case $identity in *'"kvs"'*) return 0 ;; esac
  other=$({ "$@" get / --prefix --keys-only --consistency=s || echo failed; } |
    must grep -a -m 1 -e '/namespaces/kube-system$' -e '^failed$') || return 0
  [ "$other" != failed ] || return 1
  key=$other
  identity=$("$@" get "$key" --consistency=s -w json)
}
