# Prints the missing options: BusyBox tools lack some of GNU's.

export LC_ALL=C
mv --help 2>&1 | grep -q -e '--no-target-directory' || echo 'mv -T'
cp --help 2>&1 | grep -q -e '--archive' || echo 'cp -a'
sync --help 2>&1 | grep -q -E -e '(^|[[:space:]])-d' || echo 'sync -d'
if [ "$1" = node ]; then
  chown --help 2>&1 | grep -q -e '--reference' || echo 'chown --reference'
  chmod --help 2>&1 | grep -q -e '--reference' || echo 'chmod --reference'
fi
