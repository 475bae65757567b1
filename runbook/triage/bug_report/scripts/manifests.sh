# Prints the static pod manifests, and a run's copies of them.
#
# Arguments: directory of the kubelet's manifests, and that of a run's copies.
: from say.sh say
: for bug_report/questions.py "${worst-}"

say ls -la -- "$@"
for dir in "$@"; do
  for file in "$dir"/* "$dir"/.[!.]*; do
    [ -f "$file" ] || continue
    say cat -- "$file"
  done
done
worst=0
