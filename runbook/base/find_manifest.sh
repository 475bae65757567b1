# Defines `find_manifest DIRECTORY FILE SAVED`, which finds the name of a static pod's manifest even if it was renamed.
#
# FILE is kubeadm's name for a manifest, such as etcd.yaml, and the function sets ``manifest_name`` to the name that it
# has in DIRECTORY. Nothing else decides that. Read-only.
#
# SAVED is a run's directory of copies, or "". A copy is always called FILE. If the manifest had another name,
# ``.FILE.name`` has that; see note_manifest_name.sh. Without a copy, FILE counts if it exists. Otherwise it is the first
# file whose pod is named after the program and starts it, also behind a fence or after a removal. So a second scheduler,
# or an etcd for events, is never taken. If there is none, the name stays FILE. A fenced file comes first, so that a
# stray copy does not hide the fence.
#
# A host may have no parser for YAML, so sed reduces YAML and JSON to their words. The checks parse every file, and
# refuse a wrong choice and a second manifest.
#
# `is_pod_of PROGRAM FILE` wants the program as a name in sed's first line, and as a command, in any directory, in the
# second. A back-reference in the program's place would take sed many seconds for a long manifest.
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell

find_manifest() {
  manifest_directory=$1
  usual_name=$2
  saved_copies=$3
  manifest_name=$usual_name
  if [ -n "$saved_copies" ] && [ -s "$saved_copies/.$usual_name.name" ]; then
    manifest_name=$(cat -- "$saved_copies/.$usual_name.name") || exit 70
  elif [ -n "$saved_copies" ] && [ -e "$saved_copies/$usual_name" ]; then
    :
  elif [ -d "$manifest_directory" ] && [ ! -e "$manifest_directory/$usual_name" ] &&
    [ ! -e "$manifest_directory/.$usual_name.fenced" ]; then
    for candidate in "$manifest_directory"/.*.fenced "$manifest_directory"/* "$manifest_directory"/.*.removed; do
      [ -f "$candidate" ] || continue
      is_pod_of "${usual_name%.yaml}" "$candidate" || continue
      manifest_name=${candidate##*/}
      case $manifest_name in
        .*.fenced) manifest_name=${candidate##*/.}; manifest_name=${manifest_name%.fenced} ;;
        .*.removed) manifest_name=${candidate##*/.}; manifest_name=${manifest_name%.removed} ;;
      esac
      break
    done
  fi
}
is_pod_of() {
  pod_program=$1
  pod_file=$2
  starts_it="(command|args): (- )?(\S*\/)?$pod_program "
  matched=$(sed -nE "$reduce_to_words; / name: $pod_program .*\n.* $starts_it/=" -- "$pod_file" 2> /dev/null) ||
    matched=
  [ -n "$matched" ]
}
reduce_to_words='
  # Skip a huge file, drop comments, and join the lines.
  5000q; s/^\s*#.*|\s#[^"]*$//; H; $!d; x
  # Drop quotes, backslashes, a byte order mark and anchors.
  s/["\\]|\x27|\xef\xbb\xbf|&\S+//g
  # Turn brackets and commas into spaces, which leaves "metadata: name: etcd spec: containers: - command: - etcd ".
  s/[][{},[:space:]]+|$/ /g; s/ ?: ?/: /g
  # Make two lines: the words between "metadata:" and "spec:", then all words.
  h; s/ metadata: /\n/; s/^[^\n]*\n?/ /; s/ spec: .*/ /; G'
