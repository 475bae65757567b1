"""The shell scripts that run on the hosts: a command under the flock, an upload, a copy of the journal, a file read.

They are POSIX sh (dash, bash, BusyBox ash) and constant: values from a plan are only passed as quoted arguments of
``set --``, which ``remote_script`` puts before them.
"""

from runbook.base.shell import load

CIPHER = load(__file__, "CIPHER")
PARALLEL = load(__file__, "PARALLEL")
PRELUDE = load(__file__, "PRELUDE")
GUARD = load(__file__, "GUARD")
RUNNER = load(__file__, "RUNNER")
RUN = load(__file__, "RUN")
RUNTIME = load(__file__, "RUNTIME")
SAME_NODE = load(__file__, "SAME_NODE")
SETTLE = load(__file__, "SETTLE")
STEP_GROUP = load(__file__, "STEP_GROUP")
STEP_HEARTBEAT = load(__file__, "STEP_HEARTBEAT")
STEP_RUNNER = load(__file__, "STEP_RUNNER")
RECEIVE = load(__file__, "RECEIVE")
KEEP = load(__file__, "KEEP")
FILE_SYSTEMS = load(__file__, "FILE_SYSTEMS")
READ = load(__file__, "READ")
TETHER = load(__file__, "TETHER")
