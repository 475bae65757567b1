# Arguments: etcdctl with its flags. A lease changes no key, but counts against the quota: a database that is still too
# large raises NOSPACE again at once, and not after the run.

set -eu
"$@" alarm disarm
"$@" lease grant 1 > /dev/null ||
  { echo "etcd still refuses writes: delete objects, or raise etcd's quota-backend-bytes" >&2; exit 1; }
