# Defines `edited MEMBERS`, which copies one of a unit's files with force-new-cluster turned off.
#
# If MEMBERS is not empty, an etcd without data then joins these members. Only values change, wherever the installer has
# put the setting: as a flag or as a variable. A missing initial-cluster-state is added beside initial-cluster.
# Read-only.
: from must.sh no_answer
: from units.sh own_files

# Prints MEMBERS in the order that the text has them in, if it has the same: the installer would put its order back,
# and restart the member for that.
as_written() {
  written_members=$1
  wanted=$(printf '%s\n' "$written_members" | tr , '\n' | sort)
  {
    grep -v '^[[:space:]]*[#;]' | grep -Eo '([A-Za-z0-9._-]+=https?://[][A-Za-z0-9.:_-]+,?)+' | while read -r list; do
      [ "$(printf '%s\n' "$list" | tr , '\n' | sort)" != "$wanted" ] || printf '%s\n' "$list"
    done
    printf '%s\n' "$written_members"
  } | sed -n 1p
}
sets() { grep -qi "^[^#;]*initial.$1[= ]"; }
# etcd refuses a setting that is both a flag and a variable, so a state in a file of its own must stay the only one.
state_files() { own_files | while IFS= read -r one; do sets cluster < "$one" || ! sets cluster.state < "$one" || echo "$one"; done; }
edited() {
  joined_members=$1
  whole=$(cat && echo .) || no_answer cat
  if [ -n "$joined_members" ] && ! printf '%s\n' "$whole" | sets cluster.state &&
    [ -z "$(state_files 2> /dev/null)" ]; then
    whole=$(printf '%s\n' "$whole" | sed -e '/^[[:space:]]*[#;]/b' \
      -e 's/^ETCD_INITIAL_CLUSTER *=/ETCD_INITIAL_CLUSTER_STATE=existing\n&/' \
      -e 's/^ *Environment=.*\<ETCD_INITIAL_CLUSTER=/Environment=ETCD_INITIAL_CLUSTER_STATE=existing\n&/' \
      -e 's/\(^\|[[:space:]]\)\(--\?initial-cluster[= ]\)/\1--initial-cluster-state=existing \2/') || no_answer sed
  fi
  joined_members=$(printf '%s\n' "$whole" | as_written "$joined_members")
  to='\( *= *\| \+\)["'\'']\?' value='[^ "'\''\\]\+'
  joins="s#\(\(-initial-cluster\|\<ETCD_INITIAL_CLUSTER\)$to\)$value#\1$joined_members#g"
  state="s#\(\(-initial-cluster-state\|\<ETCD_INITIAL_CLUSTER_STATE\)$to\)$value#\1existing#g"
  printf '%s' "${whole%.}" | sed -e '/^[[:space:]]*[#;]/b' -e "${joined_members:+$joins;$state}" \
    -e 's/\(-force-new-cluster\)\(="[^" ]*"\|=[A-Za-z01]*\)\?/\1=false/g' \
    -e "s/\(\(\<ETCD_FORCE_NEW_CLUSTER\)$to\)\([Tt1]\|[Tt]rue\|TRUE\)\>/\1false/g"
}
