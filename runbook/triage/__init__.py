"""Find out what is wrong, and write the plan.

``examine`` collects the facts, and ``situation`` finds the problems in them. Each module in ``ways`` judges one
recovery option, and ``decision`` orders them. ``report`` and ``verdict`` print the result. ``plan_writing`` writes the
plans of `init` and `triage`, and ``bug_report`` writes the archive of `diagnose`.
"""
