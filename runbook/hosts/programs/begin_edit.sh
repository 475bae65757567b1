# Copies a file's text into the run's directory, where runbook reads it in order to edit it.
#
# Arguments: a file, a place in the run's directory, and perhaps a condition for `test`. The copy is empty if the file
# is missing or the condition is false.
: from commit_file.sh commit_file

set -eu
file=$1
copy=$2
shift 2
rm -f -- "$copy.part"
touch -- "$copy.part"
if [ "$#" = 0 ] || test "$@"; then
  if [ -e "$file" ]; then cat -- "$file" > "$copy.part"; fi
fi
commit_file "$copy.part" "$copy"
