# Starts the static pods that were in place before this run stopped them.
#
# Arguments: the text of the script that starts pods, manifest directory, saved copies, run, components.

set -eu
start=$1 from=$2 saved=$3 run=$4
shift 4
for name in "$@"; do
  if [ -e "$saved/.$name.yaml.was" ] && [ -e "$saved/$name.yaml" ]; then
    sh -c "$start" runbook "$from" "$saved" "$run" "" "" "$name"
  fi
done
