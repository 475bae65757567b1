# Read-only. Prints the runtime's containers. A host without crictl says nothing about its runtime: then this prints the
# names of its processes, of which Linux keeps 15 characters, and exits with 127.

command -v crictl > /dev/null && exec crictl ps -a -o json
cat /proc/[0-9]*/comm 2> /dev/null
exit 127
