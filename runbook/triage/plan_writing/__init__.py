"""``runbook init``: derive a plan from the hosts, even if only some of them answer.

=====================  =============================================================================
``surveying``          runs the survey without a plan
``draft``              combines all answers: members, hosts, workers, paths
``settings``           owner, bump, tools, verify
``snapshot_argument``  the snapshot named on the command line
``validation``         refuses answers that make no plan, with the evidence
``plan_writer``        the plan's text, with comments on unknown values
``init``               the command
=====================  =============================================================================
"""
