"""``runbook triage``: survey the hosts, decide on that evidence alone, and report.

======  ====================================================================================================
survey  ``examine`` collects the ``facts``: ``host_state`` and ``exits`` for services, ``membership`` for the
        member list, ``member_data`` and ``hashes`` for the disks, ``deletions``, and ``other_data``;
        ``hindrances``, ``given_snapshot`` and ``unnamed_hosts`` for what rules a way out
decide  ``diagnosis`` says what keeps each member down, ``fencing`` what must stop first, and ``decision``
        orders the ways. All are pure
report  ``repairs`` and ``restores`` have the steps of each way, and ``report`` prints them
======  ====================================================================================================
"""
