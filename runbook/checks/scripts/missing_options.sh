# Prints the options of GNU's tools that runbook needs and that this host's tools lack, as BusyBox's do.

export LC_ALL=C
has() { case $("$1" --help 2>&1) in *[[:space:]]"$2"*) ;; *) false ;; esac; }
has mv --no-target-directory || echo 'mv -T'
has cp --archive || echo 'cp -a'
has sync -d || echo 'sync -d'
[ "$1" = node ] || exit 0
for name in chown chmod; do has "$name" --reference || echo "$name --reference"; done
