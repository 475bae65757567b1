# Prints the listening ports, and etcd's connections.
: from say.sh say

say ss -lntp
say ss -tn state established '( sport = :2379 or sport = :2380 or dport = :2380 )'
