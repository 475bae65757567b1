# Prints the files that contain one of the given addresses, including the users' kubeconfigs.
#
# Arguments: addresses on separate lines, then files and directories. Read-only. A place that does not answer is
# printed as `slow PATH`.
: from find_places.sh find_places

addresses=$1
shift
{
  grep -rlswF --exclude='.*' -e "$addresses" -- "$@"
  find_places '/home/*/.kube' | while IFS= read -r place; do
    case $place in
      /*) grep -lswF -e "$addresses" -- "$place/config" ;;
      *) printf '%s\n' "$place" ;;
    esac
  done
} | head -n 20
