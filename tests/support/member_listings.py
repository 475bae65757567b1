"""A member list, as a step reads it just before it acts."""

import json


def listing(*ids: int, learner: int = 0) -> str:
    members = [
        {"ID": n, "name": f"m{n}", "peerURLs": [f"https://10.0.1.{n + 9}:2380"], "isLearner": n == learner} for n in ids
    ]
    return json.dumps({"header": {"cluster_id": 1, "member_id": 1}, "members": members})
