# Prints the member list that is stored in an etcd database file.
#
# Arguments: a member's database, seconds. The members are JSON, as etcd stores them, and may include former ones.
# ``late`` means that the file could not be read to the end, or has more than 200 members.
#
# For a cluster that can no longer list its members. The file is only read, and its free pages are searched too.
# With -z, grep skips the empty pages. It would otherwise read them into memory as one line, which takes far longer.
: from must.sh must

export LC_ALL=C
database=$1
seconds=${2-}
{ timeout "${seconds:-4}" grep -z -a -o -E \
  '\{"id":[0-9]+,"peerURLs":\[("[^"{}]*"(,"[^"{}]*")*)?\](,"isLearner":(true|false))?(,"name":"[^"{}]*")?'\
'(,"clientURLs":\[("[^"{}]*"(,"[^"{}]*")*)?\])?\}' \
  -- "$database"
  [ "$?" -le 1 ] || [ ! -e "$database" ] || echo late
} | must tr '\0' '\n' | must sort -u | awk 'NR <= 200 { print } NR == 201 { print "late" }'
