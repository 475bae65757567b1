# Prints what a run's directory on this host has recorded, so that another machine can adopt the run.
#
# Argument: run directory. Read-only. Prints the format, the epoch, the engines that claimed the host, the copies with
# their sizes, and the intents of commands. Void intents are left out: their commands never started.
: from must.sh must

set -u
run_dir=$1
cd -- "$run_dir" 2>/dev/null || { echo gone; exit 0; }
[ ! -f format ] || { printf 'format '; must head -c 200 format | must head -n 1; echo; }
[ ! -f epoch ] || { printf 'epoch '; must head -c 200 epoch | must head -n 1; echo; }
[ ! -f claims ] || { must head -c 65536 claims | must sed 's/^/claim /'; echo; }
for name in plan.yaml plan.resumed.yaml journal.jsonl; do
  [ ! -f "$name" ] || printf 'file %s %s\n' "$name" "$(must stat -L -c %s -- "$name")"
done
set -- commands/*.intent
first_intent=$1
[ ! -e "$first_intent" ] || must grep -L -x -F '{"void": true}' "$@" | must sed 's|^commands/|command |'
exit 0
