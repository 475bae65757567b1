# Removes the host's lock if it belongs to this run.
#
# Arguments: lock, run. The removal is synced: after a power failure, the lock of an ended run would block every later
# run.

set -eu
lock=$1
run=$2
rm -f -- "$lock.$run"
if [ -e "$lock" ]; then
  if grep -qF -- "\"run\": \"$run\"," "$lock"; then
    rm -- "$lock"
    sync -d -- "${lock%/*}"
  fi
fi
