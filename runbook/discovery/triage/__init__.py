"""``runbook triage``: ``examine`` reads the ``facts``, ``decision`` chooses, ``repairs`` and ``restores`` say how."""
