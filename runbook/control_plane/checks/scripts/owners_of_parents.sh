# Prints the user ID, group ID, mode and name of a directory and of all its parents.
#
# For each link on the way, it does the same for the link's target: the owner of any of these directories can redirect
# the path. Directories that do not exist yet will be created by root. Like Linux, it gives up after too many links.
: from must.sh must

links=0
while [ $# -gt 0 ]; do
  p=$1
  shift
  while [ -n "$p" ]; do
    [ ! -e "$p" ] || must stat -L -c '%u %g %a %n' -- "$p"
    if [ -L "$p" ]; then
      links=$((links + 1))
      [ "$links" -le 40 ] || { echo "too many levels of symbolic links" >&2; exit 1; }
      to=$(must readlink -- "$p")
      case $to in /*) ;; *) to=${p%/*}/$to ;; esac
      set -- "$@" "$to"
    fi
    p=${p%/*}
  done
done
must stat -L -c '%u %g %a %n' /
