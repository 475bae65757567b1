"""``runbook triage``: collect the facts, find the problems, judge the ways, and report.

========  ==================================================================================================
facts     ``examine`` runs the collectors of ``runbook.control_plane.facts``. ``disk_reading`` adds the members' data, with
          ``member_data``, ``hashes``, ``membership``, ``deletions``, ``best_copy`` and ``unnamed_hosts``
problems  ``situation`` runs the analyzers, and says what cures or prevents something on a host
ways      each file in ``ways`` judges one ``way``, and ``decision`` orders them. All are pure
report    ``repair_plans`` and ``restores`` write the plans; ``report`` and ``verdict`` print the result
========  ==================================================================================================
"""
