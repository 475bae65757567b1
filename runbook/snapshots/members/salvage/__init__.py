"""Build a snapshot from what can still be read of one damaged disk, and say what it may lack.

``pages`` and ``database`` read the database, and ``log`` the log. ``alignment`` finds the revisions of the
log's requests, ``replay`` their results, and ``survivors`` each key's last value. ``protection`` keeps Kubernetes from
deleting more. ``build`` puts them together.
"""
