# Arguments: files. Removes them, and what an upload or a command that was cut off left beside them: a part of a
# snapshot has Secrets too.

set -eu
for f in "$@"; do
  rm -rf -- "$f" "$f".*part
done
