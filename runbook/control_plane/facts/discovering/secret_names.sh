# Prints the names of the first Secrets in etcd, and never their values.
#
# Arguments: an etcdctl command for the first Secrets. Prints the key of each, its creation revision, and ``fades`` if
# it is temporary: a bootstrap token or a Secret owned by one, a service account's token, a Helm release, or a key with
# a lease. The values stay on the host. An encrypted value shows none of this; then only the name counts.

set -u
"$@" | LC_ALL=C sed -n \
  -e 's/^"Key" : "\(.*\)"$/key \1/p' \
  -e 's/^"CreateRevision" : /made /p' \
  -e '/^"Value" : .*bootstrap-token-/s/.*/fades/p' \
  -e '/^"Value" : .*bootstrap\.kubernetes\.io\/token/s/.*/fades/p' \
  -e '/^"Value" : .*kubernetes\.io\/service-account-token/s/.*/fades/p' \
  -e '/^"Value" : .*helm\.sh\/release/s/.*/fades/p' \
  -e 's/^"Lease" : -*[1-9].*/fades/p'
