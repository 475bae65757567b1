# Defines `telling`, which copies the end of a log without routine entries and without the frames of Go's stack traces.

telling() {
  grep -a -v -E '"level":"(info|debug)"|^I[0-9]{4} |^[[:space:]]|^$|^goroutine |^created by |^[^ {]*\(.*\)$' |
    tail -n 100 | cut -c 1-4000 | tail -c 65536
}
