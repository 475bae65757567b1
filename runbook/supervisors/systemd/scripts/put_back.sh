# Arguments: those of ``start.sh``, which follows, for one unit. Ends unless this run has to let that unit start again.

if [ ! -e "$1/.$5.held" ] || [ -e "$1/.$5.retired" ]; then exit 0; fi
