# Defines `records TAG`, which prints the answers of the API server to the updates with this tag.
#
# A line has an object's word, the object, and `inside` if the request had the last applied configuration. For a single
# write, the object's new resourceVersion takes the place of the object. A power cut may have torn the end of a file,
# and that line is left out. So is an answer with the old resourceVersion, because the API server has stored nothing.
# shellcheck disable=SC2016 # the dollar signs are awk's
: from must.sh must no_answer

records() {
  for records_file in "$1".written.* "$1".once.*; do
    [ -f "$records_file" ] || continue
    case $records_file in
      *.once.*) must tr '\000' '\n' <"$records_file" ;;
      *) gzip -dc <"$records_file" 2>/dev/null || [ "$?" -le 2 ] || no_answer gzip ;;
    esac
    echo
  done | must awk -F '\t' '
    BEGIN { while ((getline <"revert.tried") > 0) unchanged[$0] }
    $3 == "end" && !(($1 FS $2) in unchanged) { print $1 FS $2 FS $4 }'
}
