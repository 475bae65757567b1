# Prints the options of GNU's tools that runbook needs and that this host's tools lack, as BusyBox's do.

export LC_ALL=C
role=$1
has() {
  program=$1
  option=$2
  case $("$program" --help 2>&1) in *[[:space:]]"$option"*) ;; *) false ;; esac
}
has mv --no-target-directory || echo 'mv -T'
has cp --archive || echo 'cp -a'
has sync -d || echo 'sync -d'
[ "$role" = node ] || exit 0
for name in chown chmod; do has "$name" --reference || echo "$name --reference"; done
