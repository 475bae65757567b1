# Stands in for ip, lists the host's one address, and changes nothing.

case $* in
  '-o addr'*) echo "2: eth0    inet $ADDRESS/24 scope global eth0" ;;
  *) exit 1 ;;
esac
