# Copies back the manifests that somebody has moved away together with etcd.yaml.
#
# Arguments: manifest directory, where etcd.yaml was moved, files. The kubelet ignores dot-files, so it never reads a
# partial manifest.
: from commit_file.sh commit_file
: from repair_sources.sh source_of

set -eu
from=$1 elsewhere=$2
shift 2
for f in "$@"; do
  source=$(source_of "$from" "$f" "$elsewhere") || continue
  if [ "$source" = "${elsewhere%/*}/$f" ] && [ ! -e "$from/$f" ]; then
    cp -p --remove-destination -- "$source" "$from/.$f.part"
    commit_file "$from/.$f.part" "$from/$f"
  fi
done
