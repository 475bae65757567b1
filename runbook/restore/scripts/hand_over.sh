# Gives one of etcd's directories to the owner of the restored data, or back to its former owner.
#
# Arguments: one of etcd's directories, the restored data's owner, the file that records the former owner and mode.
# Without an owner, it puts those back. etcd writes a test file into its data directory at each start, and new segments
# into its WAL directory, so it is not enough that it owns their content.
#
# A directory that is reached through a link stays as it is: etcd's user may have made that link.
: from commit_file.sh commit_file

set -eu
directory=$1
owner=$2
record=$3
if cd -P -- "$directory" 2> /dev/null && [ "$(pwd -P)" = "$directory" ]; then
  if [ -n "$owner" ]; then
    if [ ! -s "$record" ]; then
      stat -c '%u:%g %a' . > "$record.part"
      commit_file "$record.part" "$record"
    fi
    chown -- "$owner" .
    chmod u+rwx .
  elif [ -s "$record" ]; then
    read -r former_owner former_mode < "$record"
    chown -- "$former_owner" .
    chmod -- "$former_mode" .
  fi
  sync -f . # -d would leave the owner out
fi
if [ -z "$owner" ]; then
  rm -f -- "$record" "$record.part"
  sync -d -- "${record%/*}"
fi
