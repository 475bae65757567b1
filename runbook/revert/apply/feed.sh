# Gives kubectl the Kubernetes objects that arrive on the standard input, and writes no file.
#
# The input has one object on each line, and is compressed. Arguments: how many kubectl run at
# once, and kubectl with its verb and flags. Only a single kubectl passes its exit code on.

lanes=$1
shift
objects=$(base64) || exit
unpack() { printf '%s' "$objects" | base64 -d | gzip -dc; }
if [ "$lanes" = 1 ]; then
  unpack | "$@" -f -
  exit
fi
lane=0
while [ "$lane" -lt "$lanes" ]; do
  # kubectl writes a line in pieces, and all of them write to one pipe.
  unpack | awk -v lane="$lane" -v lanes="$lanes" 'NR % lanes == lane' | "$@" -f - | awk '{ print; fflush() }' &
  lane=$((lane + 1))
done
wait
