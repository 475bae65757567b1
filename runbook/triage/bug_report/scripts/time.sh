# Prints the host's clock, and the state of its synchronization.
: from say.sh have say

say date -u '+%Y-%m-%d %H:%M:%S.%N UTC'
for tool in timedatectl chronyc ntpq; do
  have "$tool" || { printf '\n%s is not installed on this host\n' "$tool"; continue; }
  case $tool in
    timedatectl) say timedatectl ;;
    chronyc) say chronyc -n tracking ;;
    ntpq) say ntpq -pn ;;
  esac
done
