# Defines `keep_record RUN_DIR FILE SUFFIX`, which moves a file of UIDs and revisions out of the run's directory.
#
# `runbook history` reads these records, so they outlast the run. The revision 0 stands for an object's creation.
: from commit_file.sh commit_file

keep_record() {
  kept_records=${1%/*}/reverts
  mkdir -p -- "$kept_records" && commit_file "$1/$2" "$kept_records/${1##*/}$3" || return
  find "$kept_records" -name '*.revisions' -mtime +90 -delete 2>/dev/null || :
}
