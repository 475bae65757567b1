# Prints who owns etcd's data directory, and the ID of the user that the plan names as its owner.
#
# Arguments: data directory, the plan's user or "". Prints that user's ID; the user ID, group ID and mode of the
# directory and of its member directory; with SELinux also the label, and whether chcon is missing.
: from must.sh must

d=$1
user=${2-}
case ${user:-} in
  '') ;;
  *[!0-9]*) if planned=$(id -u -- "$user" 2> /dev/null); then echo "planned $planned"; fi ;;
  *) echo "planned $user" ;;
esac
[ -d "$d" ] || exit 0
echo "owner $(must stat -L -c '%u %g %a' -- "$d")"
[ -d "$d/member" ] && echo "member $(must stat -L -c '%u %g %a' -- "$d/member")"
if command -v selinuxenabled > /dev/null && selinuxenabled; then
  echo "label $(stat -L -c %C -- "$d")"
  command -v chcon > /dev/null || echo no-chcon
fi
:
