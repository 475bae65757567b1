"""Random requests of every kind that changes etcd's data, including many that etcd refuses."""

import random

from tests.support.members import Json, Member, b64


class Workload:
    """``hashes`` has etcd's own hash right after each revision."""

    def __init__(self, member: Member, seed: int) -> None:
        self.member, self.chance = member, random.Random(seed)  # noqa: S311 - test data
        self.revision = member.state()[0]
        self.hashes: dict[int, int] = {}
        self.no_space = False

    def run(self, count: int, *, compact: bool = True) -> None:
        pick, call = self.chance.randint, self.member.call
        for _ in range(count):
            kind = pick(1, 100)
            if kind <= 35:
                call("kv/put", **self._put())
            elif kind <= 45:
                call("kv/deleterange", **self._range())
            elif kind <= 80:
                call("kv/txn", **self._txn(0 if self.no_space else 2))  # nested, the outcome depends on the version
            elif kind <= 87:
                call("lease/grant", ID=pick(1, 4), TTL=3600)
            elif kind <= 91:
                call("lease/revoke", ID=pick(1, 4))
            elif kind <= 98:
                self.no_space = kind == 98
                call(
                    "maintenance/alarm", action="ACTIVATE" if kind == 98 else "DEACTIVATE", memberID=1, alarm="NOSPACE"
                )
            elif compact:
                call("kv/compaction", revision=max(1, self.revision - pick(-2, 30)), physical=True)
            self.revision, hashed = self.member.state()
            self.hashes.setdefault(self.revision, hashed)

    def _key(self) -> str:
        return b64(f"/k/{self.chance.randrange(40):02}")

    def _value(self) -> str:
        return b64(self.chance.choice("ab") * self.chance.choice((0, 1, 1, 1, 200, 3000, 40_000)))

    def _range(self) -> Json:
        return {"key": self._key(), "range_end": self.chance.choice(("",) * 12 + (self._key(), self._key(), b64("\0")))}

    def _put(self) -> Json:
        put = {"key": self._key(), "value": self._value()}
        leased = {"lease": self.chance.randint(1, 4)}
        options: list[Json] = [{}, {}, {}, leased, leased, {"ignore_lease": True}, {"value": "", "ignore_value": True}]
        return put | self.chance.choice(options)

    def _compare(self) -> Json:
        revision, small = self.chance.choice((0, self.revision - self.chance.randrange(20))), self.chance.randrange(3)
        targets: list[Json] = [
            {"target": "MOD", "mod_revision": revision},
            {"target": "CREATE", "create_revision": revision},
            {"target": "VERSION", "version": small},
            {"target": "LEASE", "lease": small},
            {"target": "VALUE", "value": self._value()},
        ]
        return {**self._range(), **self.chance.choice(targets), "result": self.chance.randrange(4)}

    def _txn(self, depth: int) -> Json:
        def operation() -> Json:
            kind = self.chance.randrange(7 + bool(depth))
            if kind < 4:
                return {"request_put": self._put()}
            if kind < 6:
                return {"request_delete_range": self._range()}
            at = self.chance.choice((0, 1, self.revision, self.revision + 1))
            return (
                {"request_txn": self._txn(depth - 1)}
                if kind > 6
                else {"request_range": {**self._range(), "revision": at}}
            )

        parts = {"compare": self._compare, "success": operation, "failure": operation}
        return {name: [make() for _ in range(self.chance.randrange(3))] for name, make in parts.items()}
