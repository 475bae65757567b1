# Arguments: the members to join or "", then those of ``read.sh``, which follows. It then shows each file as edited.

members=$1
shift
shown() { edited "$members"; }
