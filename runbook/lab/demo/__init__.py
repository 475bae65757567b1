"""`runbook demo`: the main story on three hosts that need no privileges.

A host is a directory, a loopback address, an SSH server, and a PATH with the lab's stand-ins. The engine does not know
that. Such hosts are no sandbox, so they run only this one story, never a plan of the user's.
"""
