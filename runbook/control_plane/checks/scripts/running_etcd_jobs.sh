# Prints the kubeadm upgrades that are running, and the etcd tools that are working on the data.
#
# It prints the type of job and the process ID, never the arguments, which may be secret. This includes tools in
# containers, which the host's /proc shows too.
# shellcheck disable=SC2045,SC2086  # names in /proc have no spaces; set -f prevents globbing
: from must.sh must no_answer

set -f
files=$(for p in $(must ls /proc); do case $p in *[!0-9]*) ;; *) echo "/proc/$p/cmdline" ;; esac; done)
# grep ends with 2 if a process has ended meanwhile.
for p in $(grep -lszE '(^|/)(kubeadm|etcd[cu]tl)( |$)' /dev/null $files || [ $? -le 2 ] || no_answer grep); do
  p=${p%/*}
  { words=$(tr '\0' ' ' < "$p/cmdline"); } 2> /dev/null || [ ! -e "$p" ] || no_answer tr
  set -- $words
  program=${1-}
  case "${program##*/} $words" in
    "kubeadm "*" --dry-run "* | "kubeadm "*" --help "*) ;;
    "kubeadm "*" upgrade "*"apply "* | "kubeadm "*" upgrade "*"node "*) echo "upgrade ${p#/proc/}" ;;
  esac
  case ${program##*/} in etcdctl | etcdutl) ;; *) continue ;; esac
  case " $words" in
    *" snapshot restore "* | *" snapshot save "* | *" backup "* | *" defrag"*)
      case " $words" in
        *" --help "*) ;;
        *" restore "*) echo "restore ${p#/proc/}" ;;
        *" defrag"*) echo "defrag ${p#/proc/}" ;;
        *) echo "save ${p#/proc/}" ;;
      esac ;;
  esac
done
:
