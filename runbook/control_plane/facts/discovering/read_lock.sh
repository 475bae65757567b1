# Prints the host's lock, the host's time, and when the directory of the run that holds the lock last changed.

set -u
lock=$1
workspace=$2
[ -e "$lock" ] || exit 0
echo "now $(date +%s)"
run=$(sed -n 's/.*"run": *"\([A-Za-z0-9.-]*\)".*/\1/p' "$lock" | head -n 1)
dir=$(sed -n 's|.*"dir": *"\([A-Za-z0-9/._+@:=,%-]*\)".*|\1|p' "$lock" | head -n 1)
case $dir in
  /*/"$run") ;;
  *) dir=$workspace/$run ;;
esac
if [ -n "$run" ] && [ -d "$dir" ]; then
  echo "life $(find "$dir" -printf '%T@\n' | sort -n | tail -n 1)"
fi
printf 'lock '
head -c 4096 -- "$lock"
