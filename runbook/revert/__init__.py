"""Bring objects back through the Kubernetes API: `history`, `revert` and `undelete`.

``changes`` finds a mistake in the log, and ``preparation`` reads and saves the objects as they were before it. The
rules are in six packages, each of which imports only the later ones: ``saved``, ``mistakes``, ``deletions``, ``apply``,
``merge`` and ``parcel``. ``steps`` and ``checks`` make up the run, and ``extension`` plugs all of that into the flow.
"""
