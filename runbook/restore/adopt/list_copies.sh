# Argument: run directory. Read-only. Prints the format, the epoch, the engines that claimed the host, the copies with
# their sizes, and the intents of commands. Void intents are left out: their commands never started.

set -u
cd -- "$1" 2>/dev/null || { echo gone; exit 0; }
[ ! -f format ] || { printf 'format '; head -c 200 format | head -n 1; echo; }
[ ! -f epoch ] || { printf 'epoch '; head -c 200 epoch | head -n 1; echo; }
[ ! -f claims ] || { head -c 65536 claims | sed 's/^/claim /'; echo; }
for name in plan.yaml plan.resumed.yaml journal.jsonl; do
  [ ! -f "$name" ] || printf 'file %s %s\n' "$name" "$(stat -L -c %s -- "$name")"
done
grep -L -x -F '{"void": true}' commands/*.intent 2>/dev/null | sed 's|^commands/|command |'
exit 0
