# Defines `find_prefix ETCDCTL...`, which prints the API servers' --etcd-prefix.
#
# The prefix is what stands before the namespace kube-system. To list all keys, etcd would read all values. So only the
# first key below each top directory is read, and its parents are tried.

find_prefix() (
  prefix='?'
  from=/ left=20
  while [ "$prefix" = '?' ]; do
    key=$("$@" get "$from" 0 --keys-only --limit=1 --consistency=s) || exit
    if [ -z "$key" ] || [ $((left -= 1)) = 0 ]; then prefix=/registry; break; fi
    top=${key#/}
    from=/${top%%/*}0
    while [ -n "$key" ]; do
      key=${key%/*}
      found=$("$@" get "$key/namespaces/kube-system" --keys-only --consistency=s) || exit
      [ -z "$found" ] || { prefix=$key; break; }
    done
  done
  printf '%s\n' "$prefix"
)
