# Removes the host's lock if it belongs to this run.
#
# Arguments: lock, run. The removal is synced: after a power failure, the lock of an ended run would block every later
# run.

set -eu
rm -f -- "$1.$2"
if [ -e "$1" ]; then
  if grep -qF -- "\"run\": \"$2\"," "$1"; then
    rm -- "$1"
    sync -d -- "${1%/*}"
  fi
fi
